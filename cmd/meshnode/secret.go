package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/input"
	"github.com/meshnode/meshnode/internal/cli/render"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/protocol"
)

// secretFlag adds --secret. The node validates the names, because a flag's error would quote a
// mistyped NAME=VALUE.
func secretFlag(f *pflag.FlagSet, names *[]string) {
	f.StringArrayVar(names, "secret", nil, "pass the secret `NAME` as a variable; nodes that can run the job can read it; may be repeated")
}

func newSecret(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "secret",
		Short: "Store passwords and tokens for jobs",
		Long: `Store passwords and tokens for jobs.

A secret is stored encrypted, and only on this node. A job that is submitted here with
--secret NAME gets it as the environment variable NAME. It is encrypted to the nodes that
can run that job, and is redacted from the job's logs. A node that can run the job can read
the secret, so choose the nodes with --require. See docs/reference/secrets.md.`,
		Example: `meshnode secret set API_TOKEN
meshnode each --secret API_TOKEN './fetch.sh {}' ::: a b c
meshnode secret ls`,
	}
	cmd.AddCommand(newSecretSet(a), newSecretList(a), newSecretRemove(a))
	group(cmd)
	return cmd
}

func newSecretSet(a *app) *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use:   "set NAME",
		Short: "Store or replace a secret",
		Long: `Store or replace a secret.

The value comes from a prompt that does not echo, from standard input without its final
newline, or unchanged from --file. It is never an argument, because other users can see
those. Jobs that were already submitted keep the old value.`,
		Example: "meshnode secret set API_TOKEN\ngh auth token | meshnode secret set GH_TOKEN\nmeshnode secret set SSH_KEY --file deploy_key",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 {
				return clierr.Usage(cmd, errors.New("secret set takes one name; type the value at the prompt, pipe it in, or use --file"))
			}
			if err := protocol.CheckSecretName(args[0]); err != nil {
				return clierr.Usage(cmd, err)
			}
			return nil
		},
		RunE: a.withNode(func(cmd *cobra.Command, args []string, c *localapi.Client) error {
			value, err := input.Secret(cmd.Context(), cmd.InOrStdin(), os.Stderr, args[0], file)
			if err != nil {
				return err
			}
			return route.SetSecret.Call(cmd.Context(), c, route.Secret{Name: args[0], Value: value})
		}),
	}
	cmd.Flags().StringVar(&file, "file", "", "read the value from this file")
	return cmd
}

func newSecretList(a *app) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:     "ls",
		Aliases: []string{"list"},
		Short:   "List the names of this node's secrets",
		Long: `List the names of this node's secrets.

No command prints their values.`,
		Example: "meshnode secret ls",
		Args:    exactly(0, "no arguments"),
		RunE: a.withNode(func(cmd *cobra.Command, _ []string, c *localapi.Client) error {
			all, err := route.Secrets.Call(cmd.Context(), c, route.None{})
			switch {
			case err != nil:
				return err
			case asJSON:
				return render.JSON(cmd.OutOrStdout(), all)
			case len(all) == 0:
				fmt.Fprintln(os.Stderr, "This node has no secrets. Add one with: meshnode secret set NAME")
				return nil
			}
			rows := [][]string{{"NAME", "UPDATED"}}
			for _, s := range all {
				rows = append(rows, []string{s.Name, render.Time(&s.Updated)})
			}
			return render.Table(cmd.OutOrStdout(), rows)
		}),
	}
	jsonFlag(cmd, &asJSON)
	return cmd
}

func newSecretRemove(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "rm NAME...",
		Short: "Remove secrets from this node",
		Long: `Remove secrets from this node.

Jobs that were already submitted keep their encrypted copy until they expire.`,
		Example: "meshnode secret rm API_TOKEN",
		Args:    atLeast(1, "names"),
		RunE: a.withNode(func(cmd *cobra.Command, args []string, c *localapi.Client) error {
			var errs []error
			for _, name := range args {
				errs = append(errs, route.RemoveSecret.Call(cmd.Context(), c, route.Secret{Name: name}))
			}
			return errors.Join(errs...)
		}),
	}
}
