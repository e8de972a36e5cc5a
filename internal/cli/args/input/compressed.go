package input

import (
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/cli/remote"
	"github.com/meshnode/meshnode/protocol"
)

// An object with a Content-Encoding is stored compressed, but a job tells that only from its name.

// suffixes maps a remote.Version's Compression to the ending of the files that jobs decompress.
var suffixes = map[string]string{"gzip": ".gz", "zstd": ".zst", "bzip2": ".bz2"}

// compressedName matches the names that announce compression.
var compressedName = regexp.MustCompile(`(?i)\.(\w*gz|t?zst|t?bz2|br|zz?)$`)

// WarnCompressed warns about the first object that is compressed although its name does not say so, and
// reports whether there is one.
func WarnCompressed(stderr io.Writer, objects ...remote.Object) bool {
	for _, o := range objects {
		if o.Compression != "" && !compressedName.MatchString(o.Name) {
			fmt.Fprintf(stderr, "meshnode: warning: %q has Content-Encoding: %s, and arrives compressed\n", o.URL, o.Compression)
			return true
		}
	}
	return false
}

// addSuffixes renames the compressed ones among some stored objects, so that a job decompresses them. The objects
// correspond to fetched.Files.
func (f *Fetcher) addSuffixes(fetched *Fetched, objects []remote.Object) (err error) {
	known := map[string]protocol.CID{}
	renamed := false
	for i := range objects {
		o, file := &objects[i], &fetched.Files[i]
		suffix, isSupported := suffixes[o.Compression]
		if o.Compression != "" && !isSupported {
			return cause.WithHint(fmt.Errorf("%q has Content-Encoding: %s, which jobs cannot read", o.URL, o.Compression),
				"download and decompress it first")
		}
		if file.Size > 0 && !strings.HasSuffix(o.Name, suffix) {
			o.Name += suffix
			renamed = true
		}
		if _, taken := known[o.Name]; taken {
			return cause.WithHint(fmt.Errorf("two compressed objects would both be read as %q", o.Name), "give each its own URL")
		}
		o.Size = file.Size
		file.Path = o.Name
		known[o.Name] = file.CID
	}
	if renamed {
		fetched.Root, err = f.store(objects, known)
	}
	return err
}
