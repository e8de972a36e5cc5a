package main

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/args/resolve"
	"github.com/meshnode/meshnode/internal/cli/jobs/pythonenv"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/feature/environments/envcache"
	"github.com/meshnode/meshnode/internal/feature/sandbox"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
)

func newEnv(a *app) *cobra.Command {
	return a.define(command{
		use:   "env",
		short: "Manage this node's cache of Python packages and images",
		details: `Python programs send their installed packages to the nodes that lack them, and nodes unpack
the images of jobs. Each node keeps both for later runs, and removes the least recently used
ones when the cache is full. Listing and removing them needs no running node.`,
		example:     "meshnode env ls\nmeshnode env rm --all",
		subcommands: []*cobra.Command{newEnvList(a), newEnvRemove(a), newEnvExport(a), newEnvRun(a)},
	})
}

func newEnvList(a *app) *cobra.Command {
	return a.define(command{
		use:     "ls",
		short:   "List the cached Python packages and images",
		details: "The size of an image includes the layers that it shares with others.",
		example: "meshnode env ls\nmeshnode env ls --json",
		json:    true,
		run: func(x *invocation) error {
			dir, err := x.Path()
			if err != nil {
				return err
			}
			noteSandbox()
			packages, err := envcache.In(dir).List()
			if err != nil || x.json {
				return x.printJSON(packages, err)
			}
			rows := [][]string{{"PACKAGE", "VERSION", "DIGEST", "SIZE", "LAST USED", "SANDBOX"}}
			sandboxed := slices.ContainsFunc(packages, func(p envcache.Package) bool { return p.Sandbox != "" })
			for _, p := range packages {
				used := render.Time(&p.LastUsed)
				if p.InUse {
					used = "in use"
				}
				digest, size := p.Digest[:envcache.ShortDigest], quantity.FormatBytes(p.Bytes)
				rows = append(rows, []string{render.OrDash(p.Name), render.OrDash(p.Version), digest, size, used, render.OrDash(p.Sandbox)})
			}
			return x.table(render.LastColumnIf(sandboxed, rows))
		},
	})
}

func newEnvRemove(a *app) *cobra.Command {
	var all bool
	cmd := a.define(command{
		use:   "rm [PACKAGE...]",
		short: "Remove cached Python packages and images",
		details: `PACKAGE is a name, which selects all versions, the reference of an image, or a digest from
meshnode env ls. The name image selects all images. A program that needs a removed package
sends it again. A package that a worker is using is kept, and the exit status is then 1.`,
		example: "meshnode env rm numpy pandas\nmeshnode env rm debian:12\nmeshnode env rm --all",
		args: func(cmd *cobra.Command, args []string) error {
			if all == (len(args) > 0) {
				return fmt.Errorf("%s takes either packages or --all", cmd.CommandPath())
			}
			return nil
		},
		json: true,
		run: func(x *invocation) error {
			dir, err := x.Path()
			if err != nil {
				return err
			}
			noteSandbox()
			cache := envcache.In(dir)
			packages, err := selectPackages(cache, x.args)
			if err != nil {
				return err
			}
			done, err := removePackages(cache, packages)
			if x.json {
				return errors.Join(err, render.JSON(x.out, done))
			}
			fmt.Fprintf(x.out, "removed %s, %s\n", quantity.Count(len(done.Removed), "package"), quantity.FormatBytes(done.Bytes))
			return err
		},
	})
	cmd.Flags().BoolVar(&all, "all", false, "remove all packages and images")
	return cmd
}

func newEnvExport(a *app) *cobra.Command {
	return a.define(command{
		use:     "export CID",
		short:   "Print a stored set of files as a tar file",
		details: "The set is a directory that a program or a job has stored, such as a package.",
		example: "meshnode env export CID | tar -x",
		args:    cobra.ExactArgs(1),
		onNode: func(x *invocation) error {
			root, err := resolve.CID(x.args[0])
			if err != nil {
				return err
			}
			return route.ExportFileSet.Call(x.ctx, x.node, root, x.out)
		},
	})
}

func newEnvRun(a *app) *cobra.Command {
	return a.define(command{
		use:     "run DESCRIPTION -- COMMAND...",
		short:   "Unpack a stored conda environment, and run a command",
		details: "A worker on a node without Python runs this command to get its program's interpreter.",
		example: `meshnode env run "$description" -- samtools --version`,
		args:    cobra.MinimumNArgs(2),
		run: func(x *invocation) error {
			return pythonenv.Run(x.ctx, x.Home, x.args[0], x.args[1:], os.Stderr)
		},
	})
}

// noteSandbox tells a confined task that its cache is not the node's.
func noteSandbox() {
	if os.Getenv(sandbox.Var) != "" {
		fmt.Fprintln(os.Stderr, "meshnode: in a sandbox, this command sees only its own member's Python packages; "+
			"for images and the rest of the cache, the node's owner must run it on the node")
	}
}

// describeCached returns the hint for a selector that matches nothing. An image that jobs have used under several
// references is listed under the first.
func describeCached(packages []envcache.Package) string {
	const hint, maxListed = "list the packages with: meshnode env ls", 10
	var images []string
	for _, p := range packages {
		if p.Name == envcache.ImageName && p.Sandbox == "" {
			images = append(images, termtext.Printable(p.Version))
		}
	}
	if len(images) == 0 {
		return hint
	}
	return "an image has the reference of its first use, and the cache has " + quantity.JoinUpTo(images, ", ", maxListed) + "; " + hint
}

// selectPackages returns the packages that match any selector, or all if there are no selectors.
func selectPackages(cache envcache.Cache, selectors []string) ([]envcache.Package, error) {
	packages, err := cache.List()
	if err != nil || len(selectors) == 0 {
		return packages, err
	}
	for _, s := range selectors {
		if !slices.ContainsFunc(packages, func(p envcache.Package) bool { return p.Matches(s) }) {
			return nil, cause.WithHint(fmt.Errorf("no cached package matches %q", s), describeCached(packages))
		}
	}
	return slices.DeleteFunc(packages, func(p envcache.Package) bool { return !slices.ContainsFunc(selectors, p.Matches) }), nil
}

// envRemoved is the JSON output of env rm.
type envRemoved struct {
	Removed []envcache.Package `json:"removed"`
	Bytes   int64              `json:"bytes"`
}

// removePackages removes as many of the packages as it can.
func removePackages(cache envcache.Cache, packages []envcache.Package) (envRemoved, error) {
	done, failed := envRemoved{Removed: []envcache.Package{}}, cache.Sweep()
	var inUse []string
	for _, p := range packages {
		switch freed, err := cache.RemoveWithLayers(p); {
		case err == nil:
			done.Removed = append(done.Removed, p)
			done.Bytes += freed
		case errors.Is(err, envcache.ErrInUse):
			inUse = append(inUse, p.Name+" "+p.Version)
		default:
			failed = errors.Join(failed, fmt.Errorf("removing %s %s: %w", p.Name, p.Version, err))
		}
	}
	done.Bytes += cache.FreePooled()
	if len(inUse) > 0 {
		err := fmt.Errorf("workers are using %s", strings.Join(inUse, ", "))
		failed = errors.Join(failed, cause.WithHint(err, "try again when their programs have ended"))
	}
	return done, failed
}
