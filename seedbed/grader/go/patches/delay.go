// This file joins the course's package, whose own Call has got another name.

package labrpc

import (
	"math/rand"
	"strings"
	"time"
)

// Call first waits for 2 to 8 ms. Computing takes no virtual time, so a client that repeats its
// calls without a pause would otherwise stop the clock.
func (end *ClientEnd) Call(method string, args, reply interface{}) bool {
	if !strings.HasPrefix(method, "Raft.") {
		// Most solutions save their whole log for each operation, so the cost grows with its square.
		time.Sleep(30 * time.Millisecond)
	}
	time.Sleep(time.Duration(2000+rand.Intn(6000)) * time.Microsecond)
	return end.courseCall(method, args, reply)
}
