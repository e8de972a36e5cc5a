package main

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/cli/args/input"
	"github.com/meshnode/meshnode/internal/cli/args/pathcheck"
	"github.com/meshnode/meshnode/internal/cli/args/resolve"
	"github.com/meshnode/meshnode/internal/cli/jobs/result"
	"github.com/meshnode/meshnode/internal/cli/ui/progress"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
)

func newCAR(a *app) *cobra.Command {
	return a.define(command{
		use:   "car",
		short: "Import and export CAR files",
		details: `A CAR file (https://ipld.io/specs/transport/car/) carries files and folders between the
mesh and IPFS tools. The CIDs are the same on both sides.`,
		example: `meshnode car export bafybei... | ipfs dag import
ipfs dag export bafybei... | meshnode car import -`,
		subcommands: []*cobra.Command{newCARExport(a), newCARImport(a)},
	})
}

func newCARExport(a *app) *cobra.Command {
	var out string
	cmd := a.define(command{
		use:   "export CID [-o FILE]",
		short: "Export a file or folder as a CAR file",
		details: `The output is a version 1 CAR file with every block of the content. The same CID always
produces the same bytes.`,
		example:  "meshnode car export bafybei... -o docs.car\nmeshnode car export bafybei... | ipfs dag import",
		args:     exactly(1, "one CID"),
		verbatim: true,
		run: func(x *invocation) error {
			id, err := resolve.CID(x.args[0])
			switch {
			case err != nil:
			case out != input.Stdout:
				err = result.CheckLocal(out)
			case render.IsInteractive(os.Stdout):
				err = x.usagef("refusing to write a CAR file to the terminal; use -o FILE or a pipe")
			}
			if err != nil {
				return err
			}
			if err := x.connect(); err != nil {
				return err
			}
			if out == input.Stdout {
				return route.ExportCAR.Call(x.ctx, x.node, id, x.out)
			}
			show := progress.New(os.Stderr, "exporting")
			defer show.Close()
			return result.WriteFile(out, func(w io.Writer) error {
				return route.ExportCAR.Call(x.ctx, x.node, id, progress.Writer(w, show.Bytes))
			})
		},
	})
	cmd.Flags().StringVarP(&out, "output", "o", input.Stdout, "file to write, or - for standard output")
	return cmd
}

func newCARImport(a *app) *cobra.Command {
	return a.define(command{
		use:   "import FILE",
		short: "Import a CAR file and print its root CIDs",
		details: `FILE is a CAR file of version 1 or 2, or - for standard input. Every block is verified,
and a failed import leaves nothing behind. Blocks must have at most 2 MiB and use CIDv1
with SHA2-256, as produced by ipfs add --cid-version=1.`,
		example: "meshnode car import docs.car\nipfs dag export bafybei... | meshnode car import -",
		args:    exactly(1, "one CAR file, or - for standard input"),
		json:    true,
		run: func(x *invocation) error {
			file, size, err := openCAR(x.in, x.args[0])
			if err != nil {
				return err
			}
			defer file.Close()
			if err := x.connect(); err != nil {
				return err
			}
			show := progress.New(os.Stderr, "importing")
			imported, err := route.ImportCAR.Call(x.ctx, x.node, route.Content{Body: file, Size: size}, show.Bytes)
			show.Close()
			if err != nil || x.json {
				return x.printJSON(imported, err)
			}
			for _, root := range imported.Roots {
				if err := x.println(root); err != nil {
					return err
				}
			}
			return nil
		},
	})
}

// openCAR opens the file named on the command line. It also returns the size, or 0 if that is
// unknown.
func openCAR(stdin io.Reader, path string) (io.ReadCloser, int64, error) {
	if path == input.Stdin {
		return io.NopCloser(stdin), 0, nil
	}
	if err := pathcheck.Exists(path); err != nil {
		return nil, 0, err
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, 0, err
	}
	info, err := file.Stat()
	switch {
	case err != nil:
		return nil, 0, errors.Join(err, file.Close())
	case info.IsDir():
		return nil, 0, errors.Join(cause.WithHint(fmt.Errorf("%s is a folder, not a CAR file", path),
			"store a folder with: meshnode add "+shellword.Path(path)), file.Close())
	case !info.Mode().IsRegular():
		return file, 0, nil
	}
	return file, info.Size(), nil
}
