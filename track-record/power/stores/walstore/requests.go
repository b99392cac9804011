package main

import (
	"errors"
	"time"
)

const lease = electionTimeout * 2 / 3 // only with the bug wallClockLease

func (r *raft) leads() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lead != nil
}

// execute waits for a leader, and tries again as long as the command has had no effect.
func (r *raft) execute(c command) result {
	deadline := time.Now().Add(requestTimeout)
	r.mu.Lock()
	defer r.mu.Unlock()
	failure := refused
	for ; time.Now().Before(deadline); r.changed.Wait() {
		res := refused
		if r.lead != nil {
			res = r.serve(c, deadline)
		} else if r.leader != nobody {
			answer, err := r.send(r.leader, message{Kind: msgForward, Command: c})
			switch {
			case err == nil:
				res = answer.Result
			case c.Op == opRead || errors.Is(err, errNotSent):
			case r.hasBug(forwardRetried):
				failure = unknown
			default:
				res = unknown
			}
		}
		if res != refused {
			return res
		}
	}
	return failure
}

func (r *raft) serve(c command, deadline time.Time) result {
	l := r.lead
	if l == nil {
		return refused
	}
	if c.Op == opRead {
		return r.read(c.Key, deadline)
	}
	res, index := unknown, r.propose(c)
	l.results[index] = &res
	defer delete(l.results, index)
	r.awaitAsLeader(deadline, func() bool { return r.commit >= index })
	return res
}

// read takes the value at the commit index, and then confirms that this node still leads.
func (r *raft) read(key string, deadline time.Time) result {
	if !r.hasBug(earlyRead) && !r.awaitAsLeader(deadline, func() bool { return r.entry(r.commit).At.Term == r.Term }) {
		return refused
	}
	res := r.cells[key].read()
	if r.hasBug(wallClockLease) && r.confirmedWithin(lease) {
		return res
	}
	r.lead.round++
	round := r.lead.round
	r.changed.Broadcast()
	confirms := func(self bool, p progress) bool { return self || p.round >= round }
	if !r.awaitAsLeader(deadline, func() bool { return r.quorum(confirms) }) {
		return refused
	}
	return res
}

// awaitAsLeader gives up when this term's leadership ends.
func (r *raft) awaitAsLeader(deadline time.Time, condition func() bool) bool {
	l := r.lead
	return r.await(deadline, func() bool { return r.lead != l || condition() }) && r.lead == l
}
