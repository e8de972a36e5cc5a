package main

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/input"
	"github.com/meshnode/meshnode/internal/cli/pathcheck"
	"github.com/meshnode/meshnode/internal/cli/progress"
	"github.com/meshnode/meshnode/internal/cli/render"
	"github.com/meshnode/meshnode/internal/cli/resolve"
	"github.com/meshnode/meshnode/internal/cli/result"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
)

func newCAR(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "car",
		Short: "Import and export CAR files",
		Long: `Import and export CAR files.

A CAR file (https://ipld.io/specs/transport/car/) carries files and folders between the
mesh and IPFS tools. The CIDs are the same on both sides.`,
		Example: `meshnode car export bafybei... | ipfs dag import
ipfs dag export bafybei... | meshnode car import -`,
	}
	cmd.AddCommand(markVerbatim(newCARExport(a)), newCARImport(a))
	group(cmd)
	return cmd
}

func newCARExport(a *app) *cobra.Command {
	out := input.Stdin
	cmd := &cobra.Command{
		Use:   "export CID [-o FILE]",
		Short: "Export a file or folder as a CAR file",
		Long: `Export a file or folder as a CAR file.

The output is a version 1 CAR file with every block of the content. The same CID always
produces the same bytes.`,
		Example: "meshnode car export bafybei... -o docs.car\nmeshnode car export bafybei... | ipfs dag import",
		Args:    exactly(1, "one CID"),
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := resolve.CID(args[0])
			if err != nil {
				return err
			}
			if out == input.Stdin {
				if render.IsInteractive(os.Stdout) {
					return clierr.Usage(cmd, errors.New("refusing to write a CAR file to the terminal; use -o FILE or a pipe"))
				}
			} else if err := result.CheckLocal(out); err != nil {
				return err
			}
			c, err := a.Dial()
			if err != nil {
				return err
			}
			defer c.Close()
			if out == input.Stdin {
				return route.ExportCAR.Call(cmd.Context(), c, id, cmd.OutOrStdout())
			}
			show := progress.New(os.Stderr, "exporting")
			defer show.Close()
			return result.WriteFile(out, func(w io.Writer) error {
				return route.ExportCAR.Call(cmd.Context(), c, id, &progressWriter{w: w, show: show})
			})
		},
	}
	cmd.Flags().StringVarP(&out, "output", "o", input.Stdin, "file to write, or - for standard output")
	return cmd
}

// progressWriter reports the bytes written to a progress display.
type progressWriter struct {
	w    io.Writer
	n    int64
	show *progress.Display
}

func (s *progressWriter) Write(b []byte) (int, error) {
	n, err := s.w.Write(b)
	s.n += int64(n)
	s.show.Bytes(s.n, 0)
	return n, err
}

func newCARImport(a *app) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "import FILE",
		Short: "Import a CAR file and print its root CIDs",
		Long: `Import a CAR file and print its root CIDs.

FILE is a CAR file of version 1 or 2, or - for standard input. Every block is verified,
and a failed import leaves nothing behind. Blocks must have at most 2 MiB and use CIDv1
with SHA2-256, as produced by ipfs add --cid-version=1.`,
		Example: "meshnode car import docs.car\nipfs dag export bafybei... | meshnode car import -",
		Args:    exactly(1, "one CAR file, or - for standard input"),
		RunE: func(cmd *cobra.Command, args []string) error {
			file, size, err := openCAR(cmd, args[0])
			if err != nil {
				return err
			}
			defer file.Close()
			c, err := a.Dial()
			if err != nil {
				return err
			}
			defer c.Close()
			imported, err := importCAR(cmd, c, file, size)
			if err != nil {
				return err
			}
			if asJSON {
				return render.JSON(cmd.OutOrStdout(), imported)
			}
			for _, root := range imported.Roots {
				if _, err := fmt.Fprintln(cmd.OutOrStdout(), root); err != nil {
					return err
				}
			}
			return nil
		},
	}
	jsonFlag(cmd, &asJSON)
	return cmd
}

func importCAR(cmd *cobra.Command, c *localapi.Client, file io.Reader, size int64) (node.ImportedCAR, error) {
	show := progress.New(os.Stderr, "importing")
	defer show.Close()
	return route.ImportCAR.Call(cmd.Context(), c, route.Content{Upload: route.Upload{Body: file, Size: size}}, show.Bytes)
}

// openCAR opens the file named on the command line. It also returns the size, or 0 if that is
// unknown.
func openCAR(cmd *cobra.Command, path string) (io.ReadCloser, int64, error) {
	if path == input.Stdin {
		return io.NopCloser(cmd.InOrStdin()), 0, nil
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
		return nil, 0, errors.Join(clierr.WithHint(fmt.Errorf("%s is a folder, not a CAR file", path), "store a folder with: meshnode add "+render.ShellQuote(path)), file.Close())
	case !info.Mode().IsRegular():
		return file, 0, nil
	}
	return file, info.Size(), nil
}
