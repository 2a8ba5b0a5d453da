// Challenges 3a to 3c: sends each value to the neighbours until they acknowledge it.
package main

import (
	"time"

	"glomers/node"
)

type set map[int]bool

func (members set) list() []int {
	list := []int{}
	for member := range members {
		list = append(list, member)
	}
	return list
}

var (
	self   = node.New()
	values = set{}
	// For each neighbour, the values that it has not acknowledged.
	unacknowledged = map[string]set{}
)

func learn(value int, sender string) {
	if values[value] {
		return
	}
	values[value] = true
	for neighbour, pending := range unacknowledged {
		if neighbour != sender {
			pending[value] = true
		}
	}
}

func sendGossip() {
	for range time.Tick(200 * time.Millisecond) {
		self.Lock()
		for neighbour, pending := range unacknowledged {
			if len(pending) > 0 {
				self.Send(neighbour, node.Fields{"type": "gossip", "values": pending.list()})
			}
		}
		self.Unlock()
	}
}

func main() {
	self.Handlers["topology"] = func(_ string, body node.Body) node.Fields {
		for _, neighbour := range body.Topology[self.ID] {
			unacknowledged[neighbour] = set{}
		}
		return nil
	}
	self.Handlers["broadcast"] = func(sender string, body node.Body) node.Fields {
		learn(body.Message, sender)
		return nil
	}
	self.Handlers["read"] = func(string, node.Body) node.Fields {
		return node.Fields{"messages": values.list()}
	}
	self.Handlers["gossip"] = func(sender string, body node.Body) node.Fields {
		for _, value := range body.Values {
			learn(value, sender)
		}
		self.Send(sender, node.Fields{"type": "acknowledge", "values": body.Values})
		return nil
	}
	self.Handlers["acknowledge"] = func(sender string, body node.Body) node.Fields {
		for _, value := range body.Values {
			delete(unacknowledged[sender], value)
		}
		return nil
	}
	go sendGossip()
	self.Run()
}
