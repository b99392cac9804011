package main

import (
	"sync"
	"time"
)

const (
	nobody      = -1
	keptEntries = 50 // stay in memory after compaction, for followers that lag a little
)

type position struct{ Index, Term int }

type entry struct {
	At      position
	Command command
}

type ballot struct{ Term, Vote int }

// raft is a node's Raft state. Goroutines and the methods of node take mu; the other methods expect it held.
type raft struct {
	env
	store *storage

	mu      sync.Mutex
	changed *sync.Cond // also signalled at every tick, so that waiters see their deadlines
	ballot
	log      []entry // the first is applied, and only marks a position
	cells    table
	commit   int // entries are applied as soon as they commit
	saved    int // the index of the last snapshot
	leader   int
	heard    time.Time // from a leader
	deadline time.Time // for the next election
	lead     *leadership
}

func startRaft(e env) *raft {
	r := &raft{env: e, store: &storage{env: e}, Vote: nobody, log: []entry{{}}, cells: table{}, leader: nobody}
	r.changed = sync.NewCond(&r.mu)
	r.store.restore(r.replay, r.checkpoint)
	r.heard = time.Now()
	r.postponeElection()
	go r.keepTime()
	return r
}

func (r *raft) first() int            { return r.log[0].At.Index }
func (r *raft) last() position        { return r.log[len(r.log)-1].At }
func (r *raft) entry(index int) entry { return r.log[index-r.first()] }

func (r *raft) has(p position) bool {
	return r.first() <= p.Index && p.Index <= r.last().Index && r.entry(p.Index).At == p
}

func (r *raft) copyAfter(index int) []entry {
	return append([]entry(nil), r.log[index+1-r.first():]...)
}

func (r *raft) splice(entries []entry) {
	if at := entries[0].At.Index - r.first(); 0 < at && at <= len(r.log) {
		r.log = append(r.log[:at], entries...)
	}
}

func (r *raft) resetLog(base position) {
	r.log, r.commit, r.saved = []entry{{At: base}}, base.Index, base.Index
}

// update changes the persistent state. The change is durable after the next flush.
func (r *raft) update(rec record) {
	r.store.add(rec)
	r.replay(rec)
}

func (r *raft) replay(rec record) {
	if rec.Ballot != nil {
		r.ballot = *rec.Ballot
	}
	if rec.Base != nil {
		r.resetLog(*rec.Base)
	}
	if len(rec.Entries) > 0 {
		r.splice(rec.Entries)
	}
	if rec.Applied > r.commit {
		r.commit = min(rec.Applied, r.last().Index)
	}
	r.cells.putAll(rec.Cells)
}

func (r *raft) commitTo(index int) {
	for r.commit < index {
		r.commit++
		res := r.cells.apply(r.entry(r.commit).Command)
		if r.lead != nil && r.lead.results[r.commit] != nil {
			*r.lead.results[r.commit] = res
		}
	}
	if r.commit-r.saved >= compactEvery {
		if r.hasBug(indexSavedApart) {
			r.must(r.store.replaceFile(appliedName, []record{{Applied: r.commit}}))
		}
		r.checkpoint()
		r.log = r.copyAfter(r.commit - keptEntries)
	}
}

func (r *raft) checkpoint() {
	base := r.entry(r.commit).At
	r.store.checkpoint(record{Ballot: &r.ballot, Base: &base, Entries: r.copyAfter(r.commit)}, r.cells)
	r.saved = r.commit
}

func (r *raft) handle(m message) (answer reply) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch m.Kind {
	case msgForward:
		return reply{Result: r.serve(m.Command, time.Now().Add(callTimeout))}
	case msgPreVote, msgVote:
		answer.OK = r.vote(m)
	case msgAppend, msgSnapshot:
		answer.Index, answer.OK = r.follow(m)
	}
	r.store.flush()
	answer.Term = r.Term
	return answer
}

// send releases mu until the reply arrives.
func (r *raft) send(peer int, m message) (reply, error) {
	m.From = r.id
	r.mu.Unlock()
	answer, err := r.call(peer, m)
	r.mu.Lock()
	r.observe(answer.Term)
	return answer, err
}

// await releases mu until the condition holds or the deadline passes.
func (r *raft) await(deadline time.Time, condition func() bool) bool {
	for !condition() {
		if time.Now().After(deadline) {
			return false
		}
		r.changed.Wait()
	}
	return true
}
