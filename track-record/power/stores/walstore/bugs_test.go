package main

import (
	"io"
	"strings"
	"sync"
	"testing"
	"time"
)

// A schedule reports whether its clients saw a history that is not linearizable.
type schedule func(*cluster) bool

func faultInCompaction(call string, nth int, f fault) schedule {
	return func(c *cluster) bool {
		c.write(A, "k", "1")
		c.harmB(call, nth, f, "0")
		return c.readThroughB(nothingLost, "k") != found("1")
	}
}

var schedules = map[string]schedule{
	indexSavedApart: faultInCompaction("open snapshot", 1, kill),
	partialSnapshot: faultInCompaction("write snapshot", 2, kill),
	snapshotError:   faultInCompaction("write snapshot", 1, ioError),
	earlySelfAck: func(c *cluster) bool {
		c.node(A).disk.trap("write wal", 1, stall)
		acknowledged := c.try(A, "PUT", "k", "1") == done
		c.restart(A, nothingLost)
		c.connect(A, C, nobody)
		return c.read(A, "k") != found("1") && acknowledged
	},
	snapshotUnsynced: func(c *cluster) bool {
		c.write(A, "k", "1")
		c.compact()
		return c.readThroughB(powerLoss, "k") != found("1")
	},
	tornTail: func(c *cluster) bool {
		c.harmB("sync wal", 1, kill, strings.Repeat("0", blockBytes))
		c.restart(B, tornWrite)
		c.write(A, "k", "1")
		return c.readThroughB(nothingLost, "k") != found("1")
	},
	snapshotMerged: func(c *cluster) bool {
		c.write(A, "k", "1")
		c.write(A, "filler", "0")
		c.connect(A, C, A)
		c.insist(A, "DELETE", "k", "")
		c.compact()
		c.connect(A, B, A)
		c.write(A, "filler", "0")
		c.connect(B, C, B)
		return c.read(B, "k") != absent
	},
	earlyRead: func(c *cluster) bool {
		// B gets the write, but never learns that it has committed. Its own entries then travel slowly.
		replicated := false
		c.onMessage(func(from, _ int, m message, deliver func() (reply, error)) (reply, error) {
			if from == A && m.Kind == msgAppend {
				if replicated {
					return reply{}, io.EOF
				}
				replicated = len(m.Entries) > 0 && m.Entries[len(m.Entries)-1].Command.Key == "k"
			} else if m.Kind == msgAppend {
				time.Sleep(2 * heartbeat)
			}
			return deliver()
		})
		c.write(A, "k", "1")
		c.connect(B, C, B)
		return c.read(B, "k") != found("1")
	},
	forwardRetried: func(c *cluster) bool {
		var once sync.Once
		overwritten := make(chan bool, 1)
		c.onMessage(func(_, _ int, m message, deliver func() (reply, error)) (reply, error) {
			answer, err := deliver()
			if m.Kind == msgForward {
				once.Do(func() {
					overwritten <- c.try(A, "PUT", "k?old=1", "2") == done
					answer, err = reply{}, io.EOF
				})
			}
			return answer, err
		})
		c.try(B, "PUT", "k", "1")
		return <-overwritten && c.read(A, "k") != found("2")
	},
	wallClockLease: func(c *cluster) bool {
		c.write(A, "k", "1")
		c.connect(B, C, B)
		c.setClockBack(A)
		c.write(B, "k", "2")
		return c.try(A, "GET", "k", "") == found("1")
	},
	snapshotInPlace: func(c *cluster) bool {
		c.write(A, "k", "1")
		c.compact()
		c.harmB("write snapshot", 1, kill, "0")
		return c.readThroughB(nothingLost, "k") != found("1")
	},
	logError: func(c *cluster) bool {
		c.harmB("write wal", 1, ioError, "0")
		if !c.node(B).alive() {
			c.restart(B, nothingLost)
		}
		c.write(A, "k", "1")
		return c.readThroughB(nothingLost, "k") != found("1")
	},
	tombstonePurged: func(c *cluster) bool {
		c.connect(A, C, nobody)
		c.write(A, "k", "1")
		c.connect(A, B, nobody)
		c.insist(A, "DELETE", "k", "")
		c.compact()
		return c.readThroughB(nothingLost, "k") != absent
	},
	backgroundRepair: func(c *cluster) bool {
		c.onMessage(func(from, _ int, m message, deliver func() (reply, error)) (reply, error) {
			if from == A && m.Kind == msgPut {
				return reply{}, io.EOF
			}
			return deliver()
		})
		c.try(A, "PUT", "k", "1")
		seen := c.try(A, "GET", "k", "") == found("1")
		c.connect(B, C, nobody)
		return c.read(B, "k") == absent && seen
	},
	wallClockVersions: func(c *cluster) bool {
		c.write(A, "k", "1")
		c.setClockBack(B)
		c.write(B, "k", "2")
		return c.read(A, "k") != found("2")
	},
}

func TestEachBugShowsAndTheCorrectStorePasses(t *testing.T) {
	for name := range needsLeaderless {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if !schedules[name](newCluster(t, name, needsLeaderless[name])) {
				t.Error("no client saw the bug")
			}
			if schedules[name](newCluster(t, "", needsLeaderless[name])) {
				t.Error("the correct store failed")
			}
		})
	}
}
