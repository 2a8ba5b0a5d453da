// This file joins the course's package, whose own Annotate has got another name.

package tester

import "fmt"

// Annotate writes to the log, because the course's tester does not run.
func Annotate(tag, text, details string) { fmt.Println(tag, text, details) }
