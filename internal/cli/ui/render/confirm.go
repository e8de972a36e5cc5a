package render

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"strings"
)

// CanConfirm reports whether a user at a terminal would see a question, and could answer it.
func CanConfirm(stdin io.Reader, stderr io.Writer) bool {
	return IsTerminal(stdin) && IsTerminal(stderr)
}

// Confirm asks a question on the terminal, and reports whether the user agrees before ctx is done. Without a
// terminal, it asks nothing and returns false.
func Confirm(ctx context.Context, stdin io.Reader, stderr io.Writer, question string) bool {
	if !CanConfirm(stdin, stderr) {
		return false
	}

	fmt.Fprintf(stderr, "meshnode: %s [y/N] ", question)
	answers := make(chan string, 1)
	go func() { // the read cannot be interrupted, so it is abandoned to the process's exit
		line, _ := bufio.NewReader(stdin).ReadString('\n') // no answer means no
		answers <- strings.ToLower(strings.TrimSpace(line))
	}()
	select {
	case <-ctx.Done():
		return false
	case answer := <-answers:
		return answer == "y" || answer == "yes"
	}
}
