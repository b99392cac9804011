package main

import (
	"log"
	"time"
)

// leadership is what a leader knows during one term.
type leadership struct {
	since   time.Time
	peers   []progress
	round   int             // every read starts one, which a majority must confirm
	results map[int]*result // of the entries that clients wait for
}

type progress struct {
	match   int // durable there
	round   int
	contact time.Time // when the last answered message was sent
}

func (r *raft) becomeLeader() {
	log.Printf("leader of term %d", r.Term)
	r.leader = r.id
	r.lead = &leadership{since: r.now(), peers: make([]progress, r.size), results: map[int]*result{}}
	for peer := range r.lead.peers {
		if peer != r.id {
			go r.replicate(r.lead, peer, r.last().Index)
		}
	}
	go r.persist(r.lead)
	r.propose(command{Op: opNone})
}

func (r *raft) propose(c command) (index int) {
	index = r.last().Index + 1
	r.update(record{Entries: []entry{{position{index, r.Term}, c}}})
	r.changed.Broadcast()
	return index
}

// persist writes the leader's log in parallel with replication.
func (r *raft) persist(l *leadership) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for r.lead == l {
		index := r.last().Index
		if l.peers[r.id].match == index {
			r.changed.Wait()
			continue
		}
		r.mu.Unlock()
		r.store.flush()
		r.mu.Lock()
		if r.lead == l {
			l.peers[r.id].match = index
			r.advance()
		}
	}
}

// replicate sends a follower all that comes after previous, one batch at a time.
func (r *raft) replicate(l *leadership, peer, previous int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	p, reachable := &l.peers[peer], true
	for r.lead == l {
		m := message{Kind: msgAppend, Term: r.Term, Commit: r.commit}
		switch {
		case !reachable:
			m.At = r.last()
		case previous < r.first():
			m.Kind, m.At, m.Snapshot = msgSnapshot, r.entry(r.commit).At, table{}
			m.Snapshot.putAll(r.cells)
		default:
			m.At, m.Entries = r.entry(previous).At, r.copyAfter(previous)
		}
		round, sent := l.round, r.now()
		answer, err := r.send(peer, m)
		if reachable = err == nil; reachable && r.lead == l {
			p.round, p.contact = round, sent
			previous = min(answer.Index, r.last().Index)
			if answer.OK {
				p.match = previous
			}
			r.advance()
		}
		r.await(time.Now().Add(heartbeat), func() bool {
			return reachable && (previous < r.last().Index || p.round < l.round)
		})
	}
}

func (r *raft) advance() {
	for index := r.last().Index; index > r.commit && r.entry(index).At.Term == r.Term; index-- {
		if r.quorum(func(self bool, p progress) bool { return p.match >= index || self && r.hasBug(earlySelfAck) }) {
			r.commitTo(index)
		}
	}
	r.changed.Broadcast()
}

func (r *raft) quorum(agrees func(self bool, p progress) bool) bool {
	count := 0
	for peer, p := range r.lead.peers {
		if agrees(peer == r.id, p) {
			count++
		}
	}
	return count >= r.majority()
}

func (r *raft) confirmedWithin(span time.Duration) bool {
	return r.quorum(func(self bool, p progress) bool { return self || r.now().Sub(p.contact) < span })
}

// now times a leader's contact with its followers.
func (r *raft) now() time.Time {
	if r.hasBug(wallClockLease) {
		return r.wallClock()
	}
	return time.Now()
}

// follow takes entries or a snapshot. It returns where the leader should continue, and whether the logs match up to there.
func (r *raft) follow(m message) (index int, matches bool) {
	if m.Term < r.Term {
		return 0, false
	}
	r.observe(m.Term)
	if r.leader != m.From {
		r.forgetLeader()
	}
	r.leader, r.heard = m.From, time.Now()
	r.postponeElection()
	switch {
	case m.At.Index < r.commit:
		return r.commit, true
	case r.has(m.At):
		for i, e := range m.Entries {
			if !r.has(e.At) {
				r.update(record{Entries: m.Entries[i:]})
				break
			}
		}
		index = m.At.Index + len(m.Entries)
		r.commitTo(min(m.Commit, index))
		return index, true
	case m.Kind == msgSnapshot:
		r.install(m.At, m.Snapshot)
		return r.commit, true
	case m.At.Index > r.last().Index:
		return r.last().Index, false
	case m.At.Index > r.commit:
		return r.commit, false
	}
	// Only a bug makes a committed entry differ. Accept its term, or the leader would resend forever.
	r.log[r.commit-r.first()].At = m.At
	return r.commit, true
}

func (r *raft) install(base position, cells table) {
	log.Printf("installing a snapshot at index %d", base.Index)
	if !r.hasBug(snapshotMerged) {
		r.cells = table{}
	}
	r.cells.putAll(cells)
	r.resetLog(base)
	r.checkpoint()
}
