package main

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"
)

const A, B, C = 0, 1, 2

func init() { log.SetOutput(io.Discard) }

// An interceptor decides whether and when a message and its reply arrive.
type interceptor func(from, to int, m message, deliver func() (reply, error)) (reply, error)

type process struct {
	node
	disk   *fakeDisk
	server *httptest.Server
	skew   time.Duration
}

func (p process) alive() bool {
	if p.disk == nil {
		return false
	}
	_, dead := p.disk.state()
	return !dead
}

// cluster is three nodes with fake disks, links and clocks. Clients use HTTP on loopback.
type cluster struct {
	*testing.T
	bug        string
	leaderless bool

	mu        sync.Mutex
	nodes     [3]process
	connected [3]bool
	candidate int // only this node's requests for votes arrive, unless it is nobody
	intercept interceptor
}

// newCluster starts with C cut off and, in Raft, A as the leader.
func newCluster(t *testing.T, bug string, leaderless bool) *cluster {
	c := &cluster{T: t, bug: bug, leaderless: leaderless}
	for id := range c.nodes {
		c.boot(id, newDisk())
	}
	c.connect(A, B, A)
	c.write(A, "filler", "0")
	return c
}

func (c *cluster) locked(action func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	action()
}

func (c *cluster) boot(id int, d *fakeDisk) {
	n := start(env{
		id: id, size: len(c.nodes), leaderless: c.leaderless, bug: c.bug, disk: d, exit: d.exit,
		call: func(peer int, m message) (reply, error) {
			if _, dead := d.state(); dead {
				select {}
			}
			return c.call(id, peer, m)
		},
		wallClock: func() time.Time { return time.Now().Round(0).Add(c.node(id).skew) },
	})
	server := httptest.NewServer(routes(n))
	c.Cleanup(func() {
		d.crash(nothingLost)
		server.Config.Close()
	})
	c.locked(func() { c.nodes[id] = process{node: n, disk: d, server: server} })
}

func (c *cluster) node(id int) (p process) {
	c.locked(func() { p = c.nodes[id] })
	return p
}

func (c *cluster) restart(id int, kept loss) { c.boot(id, c.node(id).disk.crash(kept)) }
func (c *cluster) setClockBack(id int)       { c.locked(func() { c.nodes[id].skew = -time.Hour }) }
func (c *cluster) onMessage(i interceptor)   { c.locked(func() { c.intercept = i }) }

// connect joins two nodes and cuts off the third.
func (c *cluster) connect(one, other, candidate int) {
	c.locked(func() {
		c.connected, c.candidate = [3]bool{}, candidate
		c.connected[one], c.connected[other] = true, true
	})
}

func (c *cluster) call(from, to int, m message) (reply, error) {
	c.mu.Lock()
	target, intercept := c.nodes[to], c.intercept
	barred := (m.Kind == msgPreVote || m.Kind == msgVote) && c.candidate != nobody && c.candidate != from
	open := c.connected[from] && c.connected[to] && !barred
	c.mu.Unlock()
	if !open || !target.alive() {
		return reply{}, errNotSent
	}
	deliver := func() (reply, error) {
		answers := make(chan reply, 1)
		go func() { answers <- target.handle(m) }()
		select {
		case answer := <-answers:
			return answer, nil
		case <-time.After(callTimeout):
			return reply{}, io.EOF
		}
	}
	if intercept != nil {
		return intercept(from, to, m, deliver)
	}
	return deliver()
}

// try sends one request.
func (c *cluster) try(id int, method, key, value string) result {
	request, err := http.NewRequest(method, c.node(id).server.URL+"/kv/"+key, strings.NewReader(value))
	if err != nil {
		panic(err)
	}
	response, err := (&http.Client{Timeout: 2 * requestTimeout}).Do(request)
	if err != nil {
		return unknown
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return unknown
	}
	return result{response.StatusCode, string(body)}
}

// insist repeats a request until it has an answer.
func (c *cluster) insist(id int, method, key, value string) result {
	for range 20 {
		if res := c.try(id, method, key, value); res != refused && res != unknown {
			return res
		}
	}
	c.Fatalf("node %d does not answer %s %s", id, method, key)
	return unknown
}

func (c *cluster) write(id int, key, value string) { c.insist(id, "PUT", key, value) }
func (c *cluster) read(id int, key string) result  { return c.insist(id, "GET", key, "") }

// compact writes at A until it and its peer have taken a snapshot.
func (c *cluster) compact() {
	for range compactEvery + keptEntries {
		c.write(A, "filler", "0")
	}
}

// harmB sets a trap at B, and writes the value at A until B has hit it and dealt with it.
func (c *cluster) harmB(call string, nth int, f fault, value string) {
	d := c.node(B).disk
	d.trap(call, nth, f)
	for range 2 * compactEvery {
		c.try(A, "PUT", "filler", value)
		if armed, _ := d.state(); !armed {
			c.try(A, "PUT", "filler", value)
			return
		}
	}
	c.Fatalf("B never called %s", call)
}

// readThroughB restarts B, and reads from the quorum without A.
func (c *cluster) readThroughB(kept loss, key string) result {
	c.connect(B, C, A)
	c.restart(B, kept)
	c.connect(B, C, nobody)
	return c.read(B, key)
}
