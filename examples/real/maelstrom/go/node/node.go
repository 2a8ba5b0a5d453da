// Package node is a small library for nodes that speak Maelstrom's protocol: one JSON message on
// each line.
package node

import (
	"encoding/json"
	"io"
	"log"
	"os"
	"sync"
)

// Body has the fields of all messages in the examples.
type Body struct {
	Type     string              `json:"type"`
	MsgID    *int                `json:"msg_id"`
	NodeID   string              `json:"node_id"`
	Echo     string              `json:"echo"`
	Topology map[string][]string `json:"topology"`
	Message  int                 `json:"message"`
	Values   []int               `json:"values"`
}

// Fields are the fields of an outgoing body.
type Fields map[string]any

// A Handler returns the fields of its reply, or nil if the reply has none.
type Handler func(sender string, body Body) Fields

// Node holds its lock while a handler runs. Other goroutines must take that lock.
type Node struct {
	sync.Mutex
	ID       string
	Handlers map[string]Handler
}

// New returns a node that answers `init`.
func New() *Node {
	node := &Node{Handlers: map[string]Handler{}}
	node.Handlers["init"] = func(_ string, body Body) Fields {
		node.ID = body.NodeID
		return nil
	}
	return node
}

// Send writes a message. The caller must hold the lock.
func (node *Node) Send(dest string, body Fields) {
	message := Fields{"src": node.ID, "dest": dest, "body": body}
	if err := json.NewEncoder(os.Stdout).Encode(message); err != nil {
		log.Fatal(err)
	}
}

// Run handles messages until standard input ends.
func (node *Node) Run() {
	input := json.NewDecoder(os.Stdin)
	for {
		var message struct {
			Src  string
			Body Body
		}
		if err := input.Decode(&message); err == io.EOF {
			return
		} else if err != nil {
			log.Fatal(err)
		}
		node.handle(message.Src, message.Body)
	}
}

// Only a message with a `msg_id` gets a reply.
func (node *Node) handle(sender string, body Body) {
	node.Lock()
	defer node.Unlock()
	reply := Fields{"type": body.Type + "_ok", "in_reply_to": body.MsgID}
	for name, value := range node.Handlers[body.Type](sender, body) {
		reply[name] = value
	}
	if body.MsgID != nil {
		node.Send(sender, reply)
	}
}
