package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/meshnode/meshnode/internal/cli/args/input"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/protocol"
)

// secretFlag adds --secret. The node validates the names, because a flag's error would quote a
// mistyped NAME=VALUE.
func secretFlag(f *pflag.FlagSet, names *[]string) {
	f.StringArrayVar(names, "secret", nil, "pass the secret `NAME` as a variable; nodes that can run the job can read it; may be repeated")
}

func newSecret(a *app) *cobra.Command {
	return a.define(command{
		use:   "secret",
		short: "Store passwords and tokens for jobs",
		details: `A secret is stored encrypted, and only on this node. A job that is submitted here with
--secret NAME gets it as the environment variable NAME. It is encrypted to the nodes that
can run that job, and is redacted from the job's logs. A node that can run the job can read
the secret, so choose the nodes with --require. See docs/reference/secrets.md.`,
		example: `meshnode secret set API_TOKEN
meshnode each --secret API_TOKEN --file fetch.sh './fetch.sh {}' ::: a b c
meshnode secret ls`,
		subcommands: []*cobra.Command{newSecretSet(a), newSecretList(a), newSecretRemove(a)},
	})
}

func newSecretSet(a *app) *cobra.Command {
	var file string
	cmd := a.define(command{
		use:   "set NAME",
		short: "Store or replace a secret",
		details: `The value comes from a prompt that does not echo, from standard input without its final
newline, or unchanged from --file. It is never an argument, because other users can see
those. Jobs that were already submitted keep the old value.`,
		example: "meshnode secret set API_TOKEN\ngh auth token | meshnode secret set GH_TOKEN\nmeshnode secret set SSH_KEY --file deploy_key",
		args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return errors.New("secret set takes one name; type the value at the prompt, pipe it in, or use --file")
			}
			return protocol.CheckSecretName(args[0])
		},
		onNode: func(x *invocation) error {
			value, err := input.Secret(x.ctx, x.in, os.Stderr, x.args[0], file)
			if err != nil {
				return err
			}
			return route.SetSecret.Call(x.ctx, x.node, route.Secret{Name: x.args[0], Value: value})
		},
	})
	cmd.Flags().StringVar(&file, "file", "", "read the value from this file")
	return cmd
}

func newSecretList(a *app) *cobra.Command {
	return a.define(command{
		use:     "ls",
		aliases: []string{"list"},
		short:   "List the names of this node's secrets",
		details: `No command prints their values.`,
		example: "meshnode secret ls",
		json:    true,
		onNode: func(x *invocation) error {
			all, err := route.Secrets.Call(x.ctx, x.node, route.None{})
			if err != nil || x.json {
				return x.printJSON(all, err)
			}
			if len(all) == 0 {
				fmt.Fprintln(os.Stderr, "This node has no secrets. Add one with: meshnode secret set NAME")
				return nil
			}
			rows := [][]string{{"NAME", "UPDATED"}}
			for _, s := range all {
				rows = append(rows, []string{s.Name, render.Time(&s.Updated)})
			}
			return x.table(rows)
		},
	})
}

func newSecretRemove(a *app) *cobra.Command {
	return a.define(command{
		use:     "rm NAME...",
		short:   "Remove secrets from this node",
		details: `Jobs that were already submitted keep their encrypted copy until they expire.`,
		example: "meshnode secret rm API_TOKEN",
		args:    atLeast(1, "names"),
		onNode: func(x *invocation) error {
			var errs []error
			for _, name := range x.args {
				errs = append(errs, route.RemoveSecret.Call(x.ctx, x.node, route.Secret{Name: name}))
			}
			return errors.Join(errs...)
		},
	})
}
