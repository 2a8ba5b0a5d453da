// Challenge 1: returns each text to its sender.
package main

import "glomers/node"

func main() {
	self := node.New()
	self.Handlers["echo"] = func(_ string, body node.Body) node.Fields {
		return node.Fields{"echo": body.Echo}
	}
	self.Run()
}
