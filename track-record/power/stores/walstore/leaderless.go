package main

import (
	"crypto/rand"
	"encoding/binary"
	"sync"
	"time"
)

// replica is a node without a leader. Each key is a multi-writer ABD register: an operation learns the newest cell
// from one majority, and stores its outcome at another.
type replica struct {
	env
	store *storage

	mu     sync.Mutex
	cells  table
	logged int // records since the last snapshot
}

func startReplica(e env) *replica {
	r := &replica{env: e, store: &storage{env: e}, cells: table{}}
	r.store.restore(func(rec record) { r.cells.putAll(rec.Cells) }, r.checkpoint)
	return r
}

func (r *replica) checkpoint() {
	r.store.checkpoint(record{}, r.cells)
	r.logged = 0
}

func (r *replica) leads() bool { return false }

func (r *replica) handle(m message) reply {
	r.mu.Lock()
	if m.Kind == msgPut && m.Cell.newerThan(r.cells[m.Key]) {
		r.cells[m.Key] = m.Cell
		r.store.add(record{Cells: table{m.Key: m.Cell}})
		if r.logged++; r.logged >= compactEvery {
			r.checkpoint()
		}
	}
	held := r.cells[m.Key]
	r.mu.Unlock()
	// Every reply vouches for the cell, even if another request stored it.
	return reply{OK: r.store.flush(), Cell: held}
}

func (r *replica) execute(c command) result {
	switch c.Op {
	case opRead:
		return r.read(c.Key)
	case opWrite:
		return r.write(c.Key, cell{Live: true, Value: c.Value})
	case opDelete:
		return r.write(c.Key, cell{})
	}
	return unsupported
}

func (r *replica) read(key string) result {
	cells := r.askMajority(message{Kind: msgGet, Key: key})
	if cells == nil {
		return refused
	}
	latest, unanimous := newest(cells)
	if !unanimous {
		repair := message{Kind: msgPut, Key: key, Cell: latest}
		if r.hasBug(backgroundRepair) {
			go r.askMajority(repair)
		} else if r.askMajority(repair) == nil {
			return refused
		}
	}
	return latest.read()
}

func (r *replica) write(key string, c cell) result {
	if r.hasBug(wallClockVersions) {
		c.Version = r.wallClock().UnixMicro()
	} else {
		cells := r.askMajority(message{Kind: msgGet, Key: key})
		if cells == nil {
			return refused
		}
		latest, _ := newest(cells)
		c.Version = latest.Version + 1
	}
	// The node's id would not do: it can choose a version twice, concurrently or after a crash.
	r.must(binary.Read(rand.Reader, binary.BigEndian, &c.Nonce))
	if r.askMajority(message{Kind: msgPut, Key: key, Cell: c}) == nil {
		return unknown
	}
	return done
}

func newest(cells []cell) (latest cell, unanimous bool) {
	unanimous = true
	for _, c := range cells {
		unanimous = unanimous && c == cells[0]
		if c.newerThan(latest) {
			latest = c
		}
	}
	return latest, unanimous
}

// askMajority sends to all nodes, and returns the cells of the first majority, or nil.
func (r *replica) askMajority(m message) (cells []cell) {
	replies := make(chan reply, r.size)
	for peer := 0; peer < r.size; peer++ {
		go func(peer int) {
			if peer == r.id {
				replies <- r.handle(m)
				return
			}
			answer, _ := r.call(peer, m) // not OK after an error
			replies <- answer
		}(peer)
	}
	timeout := time.NewTimer(callTimeout)
	defer timeout.Stop()
	for len(cells) < r.majority() {
		select {
		case answer := <-replies:
			if answer.OK {
				cells = append(cells, answer.Cell)
			}
		case <-timeout.C:
			return nil
		}
	}
	return cells
}
