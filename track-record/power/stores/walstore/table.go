package main

import "maps"

// cell is what a key holds. The zero cell is an absent key.
// Only the leaderless mode uses versions, and keeps deleted keys as tombstones.
type cell struct {
	Live    bool   `json:",omitempty"`
	Value   string `json:",omitempty"`
	Version int64  `json:",omitempty"`
	Nonce   uint64 `json:",omitempty"` // orders writes that chose the same version
}

func (c cell) newerThan(other cell) bool {
	return c.Version > other.Version || c.Version == other.Version && c.Nonce > other.Nonce
}

func (c cell) read() result {
	if !c.Live {
		return absent
	}
	return found(c.Value)
}

type table map[string]cell

func (t table) putAll(other table) {
	maps.Copy(t, other)
}

// apply is Raft's state machine.
func (t table) apply(c command) result {
	switch c.Op {
	case opCas:
		if t[c.Key].read() != found(c.Old) {
			return mismatch
		}
		fallthrough
	case opWrite:
		t[c.Key] = cell{Live: true, Value: c.Value}
	case opDelete:
		delete(t, c.Key)
	}
	return done
}
