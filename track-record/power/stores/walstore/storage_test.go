package main

import (
	"strconv"
	"strings"
	"sync"
	"testing"
)

// live recovers a replica, reads and writes keys, and compacts, until its disk stops it.
// Every key that a reply has ever shown must still be there, and is in seen.
// So is the disk, if the replica got to the end.
func live(t *testing.T, d *fakeDisk, seen *sync.Map) {
	go func() {
		r := startReplica(env{size: 1, disk: d, exit: d.exit})
		for i := range 4 {
			key := strconv.Itoa(i)
			if !r.handle(message{Kind: msgGet, Key: key}).Cell.Live {
				if _, was := seen.Load(key); was {
					t.Errorf("key %s is lost", key)
				}
				r.handle(message{Kind: msgPut, Key: key, Cell: cell{Live: true, Value: strings.Repeat("x", blockBytes/2), Version: 1}})
			}
			seen.Store(key, true)
			if i == 1 {
				r.checkpoint()
			}
		}
		seen.Store(d, true)
		d.crash(nothingLost)
	}()
	<-d.died
}

func TestStorageSurvivesFaultsAtAnyTwoCalls(t *testing.T) {
	for _, f := range []fault{kill, ioError} {
		for _, kept := range []loss{nothingLost, powerLoss, tornWrite} {
			for first, firstMissed := 1, false; !firstMissed; first++ {
				for second, secondMissed := 1, false; !secondMissed; second++ {
					var seen sync.Map
					d := newDisk()
					d.trap("", first, f)
					live(t, d, &seen)
					firstMissed, _ = d.state()
					d = d.crash(kept)
					d.trap("", second, kill)
					live(t, d, &seen)
					secondMissed, _ = d.state()
					d = d.crash(powerLoss)
					live(t, d, &seen)
					if _, finished := seen.Load(d); !finished || t.Failed() {
						t.Fatalf("no full recovery after fault %d at call %d and a power loss at call %d", f, first, second)
					}
				}
			}
		}
	}
}
