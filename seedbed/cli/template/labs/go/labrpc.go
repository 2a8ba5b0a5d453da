// Package labrpc is the network of the lab. `seedbed grade` supplies its implementation.
package labrpc

// A ClientEnd reaches one server.
type ClientEnd struct{}

// Call runs a method such as "Raft.RequestVote" on that server, and waits for it. Only the exported
// fields of args and reply travel. It returns false if the request or the reply is lost.
func (end *ClientEnd) Call(method string, args, reply interface{}) bool {
	panic("run this code with `seedbed grade`")
}
