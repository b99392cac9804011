// Asks the system under test. schism.go says what an error means.
package main

import (
	"errors"
	"fmt"
	"os"
)

type conn struct{}

func open(node Node) (Conn, error) {
	return nil, fmt.Errorf("connect to %s:%d here", node.Address, node.Port)
}

func (c *conn) Do(op Op) (any, error) {
	switch op.F {
	case "read": // the value, an integer, or nil if the key is absent
		return nil, errors.New("read op.Key here")
	case "write": // op.Value is the number, as JSON
		return nil, errors.New("write op.Value to op.Key here")
	case "delete": // without it a run leaves its keys
		return nil, errors.New("remove op.Key here")
	}
	return nil, ErrFail
}

func (c *conn) Close() error { return nil }

func main() {
	if err := Serve([]string{"read", "write", "delete"}, open); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
