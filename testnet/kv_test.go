package testnet_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

func TestValues(t *testing.T) {
	t.Parallel()
	net, ctx := start(t, testnet.Config{Nodes: 5})
	for i := range 5 {
		if _, err := net.Node(i).KV().Put(ctx, fmt.Sprintf("a/%d", i), []byte(fmt.Sprint("value ", i))); err != nil {
			t.Fatal(err)
		}
		for j := range 5 {
			if v, err := net.Node(j).KV().Get(ctx, fmt.Sprintf("a/%d", i)); err != nil ||
				string(v.Value) != fmt.Sprint("value ", i) || v.By != net.Node(i).ID() {
				t.Fatalf("node %d reads %+v, %v", j, v, err)
			}
		}
	}
	kv := net.Node(3).KV()
	if err := kv.Delete(ctx, "a/2"); err != nil {
		t.Fatal(err)
	}
	if err := kv.Delete(ctx, "never"); err != nil {
		t.Errorf("deleting a missing key: %v", err)
	}
	if _, err := net.Node(0).KV().Get(ctx, "a/2"); !errors.Is(err, node.ErrNoKey) {
		t.Errorf("after it was deleted: %v", err)
	}
	all, err := net.Node(1).KV().List(ctx, "a/")
	var keys []string
	for _, v := range all {
		keys = append(keys, v.Key)
	}
	if err != nil || strings.Join(keys, " ") != "a/0 a/1 a/3 a/4" {
		t.Errorf("listed: %q, %v", keys, err)
	}
	if v, err := kv.CompareAndSwap(ctx, "a/0", []byte("value 1"), []byte("x")); !errors.Is(err, node.ErrChanged) || string(v.Value) != "value 0" {
		t.Errorf("swap with the wrong old value: %+v, %v", v, err)
	}
	if _, err := kv.CompareAndSwap(ctx, "a/0", []byte("value 0"), nil); err != nil {
		t.Errorf("swap that deletes the key: %v", err)
	}
	if _, err := kv.CompareAndSwap(ctx, "a/0", nil, []byte{}); err != nil {
		t.Errorf("swap that creates the key: %v", err)
	}
	if v, err := net.Node(4).KV().Get(ctx, "a/0"); err != nil || len(v.Value) != 0 {
		t.Errorf("an empty value: %+v, %v", v, err)
	}
	for _, key := range []string{"", strings.Repeat("k", protocol.MaxEntryKey+1)} {
		if _, err := kv.Put(ctx, key, nil); !errors.Is(err, node.ErrInput) {
			t.Errorf("a key of %d bytes: %v", len(key), err)
		}
	}
	if _, err := kv.Put(ctx, "k", make([]byte, protocol.MaxEntryValue+1)); !errors.Is(err, node.ErrInput) || !strings.Contains(err.Error(), "meshnode fs put") {
		t.Errorf("a large value: %v", err)
	}
}

func TestWatch(t *testing.T) {
	t.Parallel()
	net, ctx := start(t, testnet.Config{Nodes: 5})
	put := func(i int, key, value string) {
		t.Helper()
		if _, err := net.Node(i).KV().Put(ctx, key, []byte(value)); err != nil {
			t.Fatal(err)
		}
	}
	put(0, "w/a", "1")
	put(0, "other", "1")
	got := make(chan node.Value, 100)
	watching, stop := context.WithCancel(ctx)
	ended := make(chan error)
	go func() {
		ended <- net.Node(4).KV().Watch(watching, "w/", func(v node.Value) error { got <- v; return nil })
	}()
	next := func(want string) {
		t.Helper()
		select {
		case v := <-got:
			if is := fmt.Sprintf("%s=%s %v", v.Key, v.Value, v.Deleted); is != want {
				t.Errorf("got event %q, want %q", is, want)
			}
		case <-time.After(20 * time.Second):
			t.Fatalf("timed out waiting for event %q", want)
		}
	}
	next("w/a=1 false")
	put(1, "w/b", "2")
	next("w/b=2 false")
	put(2, "w/a", "3")
	next("w/a=3 false")
	if err := net.Node(3).KV().Delete(ctx, "w/b"); err != nil {
		t.Fatal(err)
	}
	next("w/b= true")
	stop()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Errorf("Watch returned %v", err)
	}
	wrong := errors.New("enough")
	if err := net.Node(0).KV().Watch(ctx, "w/", func(node.Value) error { return wrong }); !errors.Is(err, wrong) {
		t.Errorf("Watch with a failing callback returned %v", err)
	}
	select {
	case v := <-got:
		t.Errorf("unexpected event %+v", v)
	default:
	}
}
