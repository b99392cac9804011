// Walstore is a replicated key-value store for measuring which bugs a test finds.
// It is linearizable and durable unless it is built with one of the bugs in bugs.go.
package main

import (
	"flag"
	"log"
	"math/rand"
	"net/http"
	"strings"
	"time"
)

// env is a node's identity and its access to the world. Tests replace the disk, the network and the clock.
type env struct {
	id, size   int
	leaderless bool
	bug        string
	disk       disk
	call       func(peer int, m message) (reply, error)
	wallClock  func() time.Time
	exit       func(error) // does not return
}

func (e env) majority() int { return e.size/2 + 1 }

func (e env) hasBug(bug string) bool { return strings.Contains(","+e.bug+",", ","+bug+",") }

func (e env) must(err error) {
	if err != nil {
		e.exit(err)
	}
}

type node interface {
	execute(command) result // serves a client
	handle(message) reply   // serves a peer
	leads() bool
}

func start(e env) node {
	if e.leaderless {
		return startReplica(e)
	}
	return startRaft(e)
}

func main() {
	listen := flag.String("listen", "", "this node's address:port")
	peers := flag.String("peers", "", "every node's address:port, with commas, in the same order on all nodes")
	leaderless := flag.Bool("leaderless", false, "use quorums instead of Raft")
	flag.Parse()
	log.SetFlags(log.Ltime | log.Lmicroseconds)
	for one := range strings.SplitSeq(bug, ",") {
		if mode, known := needsLeaderless[one]; one != "" && (!known || mode != *leaderless) {
			log.Fatalf("this mode has no bug %q; build with one from bugs.go", one)
		}
	}
	id := -1
	var links []*link
	for i, address := range strings.Split(*peers, ",") {
		links = append(links, newLink(address))
		if address == *listen {
			id = i
		}
	}
	if id < 0 || *listen == "" {
		log.Fatal("--listen must be one of the addresses in --peers")
	}
	rand.Seed(time.Now().UnixNano() + int64(id))
	n := start(env{
		id: id, size: len(links), leaderless: *leaderless, bug: bug,
		disk:      workingDirectory{},
		call:      func(peer int, m message) (reply, error) { return links[peer].call(m) },
		wallClock: func() time.Time { return time.Now().Round(0) },
		exit:      func(err error) { log.Fatal(err) },
	})
	log.Fatal(http.ListenAndServe(*listen, routes(n)))
}
