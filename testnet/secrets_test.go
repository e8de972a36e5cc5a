package testnet_test

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/testnet"
)

// TestFunctionsDoNotLogSecrets checks the three ways in which a Go function can leak a secret.
func TestFunctionsDoNotLogSecrets(t *testing.T) {
	t.Parallel()
	const value = "correct horse\tbattery"
	leak := func(fail func(token string) error) node.Func {
		return func(ctx context.Context, _ io.Reader, _, log io.Writer) error {
			token := node.Getenv(ctx, "TOKEN")
			for _, b := range []byte("logged " + token) {
				fmt.Fprintf(log, "%c", b)
			}
			return fail(token)
		}
	}
	funcs := map[string]node.Func{
		"fails":  leak(func(token string) error { return fmt.Errorf("refused %s", token) }),
		"panics": leak(func(token string) error { panic("refused " + token) }),
	}
	simulate(t, testnet.Config{Nodes: 2, Funcs: funcs}, func(t *testing.T, net *testnet.Net) {
		n := net.Node(0)
		if err := n.Secrets().Set("TOKEN", value); err != nil {
			t.Fatal(err)
		}
		path, _, _ := numbers(t, 1)
		for name := range funcs {
			job, err := n.Submit(t.Context(), node.JobSpec{Map: function(name), Inputs: []string{path}, Secrets: []string{"TOKEN"}}, nil)
			if err != nil {
				t.Fatal(err)
			}
			st, _ := n.Wait(t.Context(), job, nil)
			text := st.Error
			if err := n.Logs(t.Context(), job, func(e node.LogEntry) error { text += e.Failed + e.Log; return nil }); err != nil {
				t.Fatal(err)
			}
			if strings.Contains(text, "horse") || !strings.Contains(text, "logged ***") || !strings.Contains(text, "refused ***") {
				t.Errorf("a function that %s leaves:\n%s", name, text)
			}
		}
	})
}
