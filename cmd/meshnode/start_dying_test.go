package main

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshnode/meshnode/node"
)

func TestStartWaitsForNodeThatIsEnding(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := node.Config{Dir: t.TempDir(), Listen: []string{"/ip4/127.0.0.1/tcp/0"}}
		ending, err := node.New(cfg)
		if err != nil {
			t.Fatal(err)
		}
		time.AfterFunc(dyingFor/2, func() { _ = ending.Close() })
		n, err := openNode(cfg)
		if err == nil {
			err = n.Close()
		}
		if err != nil {
			t.Error(err)
		}
	})
}
