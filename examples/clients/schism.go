// Clients for schism in Go: one file, no dependencies. Put it beside your client and call Serve.
package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"sync"
)

// ErrFail, wrapped or alone, says that the operation certainly did not happen, and never will.
var ErrFail = errors.New("did not happen")

// ErrMismatch from a cas or create means the same as the result false.
var ErrMismatch = fmt.Errorf("mismatch: it held another value (%w)", ErrFail)

// NotLeader says the same, because this node does not lead; with the one that does, if known.
type NotLeader struct{ Leader string }

func (NotLeader) Error() string { return "not the leader" }

// Node is one of the nodes under test.
type Node struct {
	Name    string            `json:"name"`
	Address string            `json:"address"`
	Port    int               `json:"port"`
	Vars    map[string]string `json:"vars"`
	Run     *Greeting         `json:"-"`
}

// Greeting is what schism says of the run.
type Greeting struct {
	Workload string
	Prefix   string
	Nodes    []Node
	Options  map[string]string
	Accounts map[string]int64
}

// Op is an operation. Value holds its argument: a number, or [old, new] for a cas.
type Op struct {
	ID        uint64          `json:"id"`
	Type      string          `json:"type"`
	Client    uint64          `json:"client"`
	F         string          `json:"f"`
	Key       string          `json:"key"`
	Value     json.RawMessage `json:"value"`
	Node      string          `json:"node"`
	Final     bool            `json:"final"`
	MustLead  bool            `json:"must_lead"`
	TimeoutMS int             `json:"timeout_ms"`
	raw       *string
}

// Attach keeps the server's raw response, which findings show.
func (op Op) Attach(response string) { *op.raw = response }

// Conn is a connection of one client to one node. It does one operation at a time.
// A cas or create returns true, or false if it found another value.
type Conn interface {
	Do(op Op) (any, error)
	Close() error
}

type answer struct {
	ID    uint64 `json:"id,omitempty"`
	Type  string `json:"type"`
	Value any    `json:"value,omitempty"`
	Error string `json:"error,omitempty"`
	Raw   string `json:"raw,omitempty"`
}

// refusal has a leader, which is null where nobody knows it.
type refusal struct {
	ID     uint64  `json:"id"`
	Type   string  `json:"type"`
	Error  string  `json:"error"`
	Leader *string `json:"leader"`
	Raw    string  `json:"raw,omitempty"`
}

// schismGuard turns a panic into an error. Its name keeps clear of those of your client.
func schismGuard(call func() error) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("the client panicked: %v", cause)
		}
	}()
	return call()
}

// Local names the reads that Do makes local if Op.Final is set. Nil means all of them.
var Local []string

// Serve answers until standard input ends. speaks names the operations that Do knows. An error of
// open, and any that wraps ErrFail, means that the operation did not happen. After any other error
// nobody knows. Never try an operation twice.
func Serve(speaks []string, open func(Node) (Conn, error)) error {
	out, lock := bufio.NewWriter(os.Stdout), sync.Mutex{}
	os.Stdout = os.Stderr // drivers log there
	say := func(message any) {
		line, err := json.Marshal(message)
		if err != nil {
			fmt.Fprintln(os.Stderr, "an answer has no form in JSON:", err)
			os.Exit(1)
		}
		lock.Lock()
		defer lock.Unlock()
		out.Write(line)
		out.WriteByte('\n')
		out.Flush()
	}
	in := json.NewDecoder(bufio.NewReaderSize(os.Stdin, 1<<16))
	var hello Greeting
	if err := in.Decode(&hello); err != nil {
		return err
	}
	nodes := map[string]Node{}
	for _, node := range hello.Nodes {
		nodes[node.Name] = node
	}
	say(map[string]any{"type": "ready", "protocol": 1, "speaks": speaks, "local": Local, "clients": 10000})
	work := func(ops chan Op) {
		links := map[string]Conn{}
		for op := range ops {
			node := nodes[op.Node]
			node.Run, op.raw = &hello, new(string)
			var value any
			var err error
			link, isOpen := links[op.Node]
			if !isOpen {
				err = schismGuard(func() (err error) { link, err = open(node); return })
				isOpen = err == nil
			}
			if isOpen {
				links[op.Node] = link
				err = schismGuard(func() (err error) { value, err = link.Do(op); return })
			}
			if err == nil && (op.F == "cas" || op.F == "create") && value != true {
				if value != false {
					fmt.Fprintf(os.Stderr, "%s must return true or false, not %v\n", op.F, value)
					os.Exit(1)
				}
				err = ErrMismatch
			}
			var refused NotLeader
			switch {
			case err == nil:
				say(answer{ID: op.ID, Type: "ok", Value: value, Raw: *op.raw})
			case errors.As(err, &refused):
				message := refusal{ID: op.ID, Type: "fail", Error: err.Error(), Raw: *op.raw}
				if refused.Leader != "" {
					message.Leader = &refused.Leader
				}
				say(message)
			case !isOpen:
				say(answer{ID: op.ID, Type: "fail", Error: "could not connect: " + err.Error()})
			case errors.Is(err, ErrFail):
				say(answer{ID: op.ID, Type: "fail", Error: err.Error(), Raw: *op.raw})
			default:
				say(answer{ID: op.ID, Type: "info", Error: err.Error(), Raw: *op.raw})
				link.Close() // who knows in which state it is
				delete(links, op.Node)
			}
		}
		for _, link := range links {
			link.Close()
		}
	}
	clients := map[uint64]chan Op{}
	for {
		var op Op
		if err := in.Decode(&op); err != nil {
			return nil
		}
		ops, known := clients[op.Client]
		switch {
		case op.Type == "close" && known:
			close(ops)
			delete(clients, op.Client)
		case op.Type == "invoke":
			if !known {
				ops = make(chan Op, 1)
				clients[op.Client] = ops
				go work(ops)
			}
			ops <- op
		}
	}
}
