// A client for kvd.py: go build -o client client.go schism.go
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"time"
)

type conn struct {
	net.Conn
	answers *bufio.Reader
}

func open(node Node) (Conn, error) {
	link, err := net.DialTimeout("tcp", net.JoinHostPort(node.Address, fmt.Sprint(node.Port)), time.Second)
	if err != nil {
		return nil, err
	}
	return &conn{link, bufio.NewReader(link)}, nil
}

func (c *conn) Do(op Op) (any, error) {
	ask := map[string]any{"f": op.F, "key": op.Key, "value": op.Value}
	if op.F == "cas" {
		var both [2]int64
		if err := json.Unmarshal(op.Value, &both); err != nil {
			return nil, ErrFail
		}
		ask["old"], ask["new"] = both[0], both[1]
	}
	line, err := json.Marshal(ask)
	if err != nil {
		return nil, ErrFail
	}
	if _, err := c.Write(append(line, '\n')); err != nil {
		return nil, err
	}
	said, err := c.answers.ReadBytes('\n')
	if err != nil {
		return nil, err
	}
	op.Attach(string(said))
	var answer struct {
		Value  any
		Leader *string
	}
	if err := json.Unmarshal(said, &answer); err != nil {
		return nil, err
	}
	if answer.Leader != nil {
		return nil, NotLeader{}
	}
	if op.F == "cas" && answer.Value != true {
		return nil, ErrMismatch
	}
	return answer.Value, nil
}

func main() {
	if err := Serve([]string{"read", "write", "cas"}, open); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
