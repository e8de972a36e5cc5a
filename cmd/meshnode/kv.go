package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

func newKV(a *app) *cobra.Command {
	return a.define(command{
		use:   "kv",
		short: "Use the shared key-value store",
		details: `Keys have at most 1,024 bytes and values at most 64 KiB. Operations on one key are
linearizable, so cas can serve as a lock; there are no multi-key transactions. Up to five
voters each store every key. Keys need a majority of them, or the first of two; meshnode
status names them.`,
		example: `meshnode kv put config/threshold 0.7
meshnode kv get config/threshold
meshnode kv ls config/
meshnode kv watch config/
meshnode kv cas lock --old-absent --new "$(hostname)"`,
		subcommands: []*cobra.Command{
			newKVGet(a), newKVPut(a), newKVDelete(a), newKVList(a), newKVWatch(a), newKVCas(a),
		},
	})
}

func newKVGet(a *app) *cobra.Command {
	return a.define(command{
		use:   "get KEY",
		short: "Print a key's value",
		details: `The value is printed as raw bytes, without a newline. The exit status is 1 if the key does
not exist.`,
		example:  "meshnode kv get config/threshold\nmeshnode kv get config/threshold --json",
		args:     exactly(1, "one key"),
		json:     true,
		verbatim: true,
		onNode: func(x *invocation) error {
			v, err := x.node.KV().Get(x.ctx, x.args[0])
			if err != nil || x.json {
				return x.printJSON(v, err)
			}
			_, err = x.out.Write(v.Value)
			return err
		},
	})
}

func newKVPut(a *app) *cobra.Command {
	var file string
	var value []byte
	cmd := a.define(command{
		use:   "put KEY [VALUE]",
		short: "Set a key's value",
		details: `If VALUE is missing or -, the value comes from --file or standard input. The command
returns once every voter has it on disk.`,
		example: "meshnode kv put config/threshold 0.7\ndate | meshnode kv put started\nmeshnode kv put cert --file cert.pem",
		args:    between(1, 2, "a key and an optional value"),
		json:    true,
		run: func(x *invocation) (err error) {
			if file != "" && len(x.args) == 2 {
				return x.usagef("VALUE and --file cannot be combined")
			}
			value, err = kvValue(x.in, x.args[1:], file)
			return err
		},
		onNode: func(x *invocation) error { return x.printJSON(x.node.KV().Put(x.ctx, x.args[0], value)) },
	})
	cmd.Flags().StringVar(&file, "file", "", "read the value from this file")
	return cmd
}

// kvValue returns the value to store. It reads one byte past the limit, so that the node rejects a
// value that is too long.
func kvValue(in io.Reader, args []string, file string) ([]byte, error) {
	switch {
	case file != "":
		return disk.ReadHead(file, protocol.MaxEntryValue+1)
	case len(args) == 1 && args[0] != "-":
		return []byte(args[0]), nil
	}
	return io.ReadAll(io.LimitReader(in, protocol.MaxEntryValue+1))
}

func newKVDelete(a *app) *cobra.Command {
	return a.define(command{
		use:     "delete KEY...",
		aliases: []string{"rm"},
		short:   "Delete keys",
		details: `Deleting a key that does not exist is not an error.`,
		example: "meshnode kv delete config/threshold",
		args:    atLeast(1, "keys"),
		onNode: func(x *invocation) error {
			return eachArg(x, x.args, func(key string) error { return x.node.KV().Delete(x.ctx, key) })
		},
	})
}

func newKVList(a *app) *cobra.Command {
	var keys bool
	cmd := a.define(command{
		use:     "ls [PREFIX]",
		aliases: []string{"list"},
		short:   "List keys in order, optionally by prefix",
		example: "meshnode kv ls\nmeshnode kv ls config/ --keys",
		args:    between(0, 1, "at most one prefix"),
		json:    true,
		onNode: func(x *invocation) error {
			all, err := x.node.KV().List(x.ctx, firstOr(x.args, ""))
			if err != nil || x.json {
				return x.printJSON(render.NonNil(all), err)
			}
			if keys {
				for _, v := range all {
					fmt.Fprintln(x.out, termtext.Printable(v.Key))
				}
				return nil
			}
			known := x.names()
			rows := [][]string{{"KEY", "BYTES", "WRITTEN", "BY"}}
			for _, v := range all {
				rows = append(rows, []string{v.Key, strconv.Itoa(len(v.Value)), v.At.Local().Format(time.DateTime), known.Of(v.By)})
			}
			return x.table(rows)
		},
	})
	cmd.Flags().BoolVar(&keys, "keys", false, "print only the keys, one per line")
	return cmd
}

func newKVWatch(a *app) *cobra.Command {
	return a.define(command{
		use:   "watch [PREFIX]",
		short: "Print keys as they change",
		details: `Watch prints the current values under PREFIX and then each change, until Ctrl-C. It may
skip values that are replaced quickly, but never the latest one.`,
		example: "meshnode kv watch config/\nmeshnode kv watch --json | jq -r .key",
		args:    between(0, 1, "at most one prefix"),
		json:    true,
		onNode: func(x *invocation) error {
			return x.node.KV().Watch(x.ctx, firstOr(x.args, ""), func(v node.Value) error {
				if x.json {
					return render.JSONLine(x.out, v)
				}
				value := "(deleted)"
				if !v.Deleted {
					value = string(v.Value)
				}
				return x.printf("%s\t%s\n", termtext.Printable(v.Key), termtext.Printable(value))
			})
		},
	})
}

func newKVCas(a *app) *cobra.Command {
	var old, value string
	var absent, remove bool
	cmd := a.define(command{
		use:   "cas KEY (--old VALUE | --old-absent) (--new VALUE | --delete)",
		short: "Compare and swap a value",
		details: `The key changes only if it has the expected value. Otherwise the exit status is 1, and the
error shows the current value.`,
		example: "meshnode kv cas lock --old-absent --new \"$(hostname)\"\n" +
			"meshnode kv cas counter --old 7 --new 8\nmeshnode kv cas lock --old \"$(hostname)\" --delete",
		args: exactly(1, "one key"),
		json: true,
		check: func(x *invocation) error {
			if x.changed("old") == absent || x.changed("new") == remove {
				return errors.New("specify either --old VALUE or --old-absent, and either --new VALUE or --delete")
			}
			return nil
		},
		onNode: func(x *invocation) error {
			was, shall := []byte(old), []byte(value)
			if absent {
				was = nil
			}
			if remove {
				shall = nil
			}
			v, err := x.node.KV().CompareAndSwap(x.ctx, x.args[0], was, shall)
			if errors.Is(err, node.ErrChanged) {
				return errors.Join(x.printJSON(v, nil), swapFailed(x.args[0], v))
			}
			return x.printJSON(v, err)
		},
	})
	f := cmd.Flags()
	f.StringVar(&old, "old", "", "expected value")
	f.BoolVar(&absent, "old-absent", false, "expect the key not to exist")
	f.StringVar(&value, "new", "", "new value")
	f.BoolVar(&remove, "delete", false, "delete the key")
	return cmd
}

// maxShown bounds the bytes of a value in a message.
const maxShown = 80

func swapFailed(key string, is node.Value) error {
	what := "nothing"
	if !is.Deleted {
		shown := is.Value[:min(len(is.Value), maxShown)]
		what = strconv.Quote(string(bytes.ToValidUTF8(shown, []byte("?"))))
	}
	return fmt.Errorf("%w: the value of %q is %s", node.ErrChanged, key, what)
}
