//go:build e2e

package demo

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// TestConsoleReportsWhenIdle checks that a status line appears every few seconds, but only while
// nothing else is printed.
func TestConsoleReportsWhenIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		v := newConsole(&out)
		end := v.whileIdle(func() string { return "half way" })
		for range 5 {
			time.Sleep(time.Second)
			v.printf("a step")
		}
		time.Sleep(10 * time.Second)
		end()
		time.Sleep(time.Minute)
		if got := out.String(); strings.Count(got, "a step\n") != 5 || strings.Count(got, "half way\n") < 2 || strings.Count(got, "half way\n") > 3 {
			t.Errorf("got:\n%s", got)
		}
	})
}
