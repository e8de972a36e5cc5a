package storage

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/chacha20"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/dag/dagtest"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/protocol"
)

// TestKubosOwnVectors compares our CIDs with those in Kubo's tests of its unixfs-v1-2025 profile
// (test/cli/cid_profiles_test.go). The two directories have 4,766 files each. One encodes to
// 262,144 bytes and is not sharded, and the other to 262,145 bytes and is.
func TestKubosOwnVectors(t *testing.T) {
	m := newMemory()
	equal(t, "hello world", m.add(t, []byte("hello world")), parse(t, "bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e"))
	for lastName, want := range map[int]string{
		21: "bafybeic3h7rwruealwxkacabdy45jivq2crwz6bufb5ljwupn36gicplx4",
		22: "bafybeiegvuterwurhdtkikfhbxcldohmxp566vpjdofhzmnhv6o4freidu",
	} {
		names := kubosNames(t, "hamt-unixfs-v1-2025", 4766, 11, lastName)
		x, err := unixfs.PutLeaf(t.Context(), m, []byte("x"))
		ok(t, err)
		var links []dag.Link
		for _, name := range names {
			links = append(links, dag.Link{Name: name, CID: x.Link.CID, Total: 1})
		}
		got, err := unixfs.PutDirectory(t.Context(), m, links)
		ok(t, err)
		equal(t, fmt.Sprintf("a folder whose last name has %d letters", lastName), got.CID, parse(t, want))
	}
}

// kubosNames generates names from a seed as Kubo's tests do. They have nameLen letters, except that
// the last has lastLen.
func kubosNames(t *testing.T, seed string, count, nameLen, lastLen int) []string {
	t.Helper()
	const letters = "abcdefghijklmnopqrstuvwxyz01234567890-_"
	key := sha256.Sum256([]byte(seed))
	stream, err := chacha20.NewUnauthenticatedCipher(key[:], make([]byte, chacha20.NonceSize))
	ok(t, err)
	var names []string
	for i := range count {
		name := make([]byte, nameLen)
		if i == count-1 {
			name = make([]byte, lastLen)
		}
		stream.XORKeyStream(name, name)
		for j, b := range name {
			name[j] = letters[int(b)%len(letters)]
		}
		names = append(names, string(name))
	}
	return names
}

// kuboCase is a file or directory to import.
type kuboCase struct {
	name string
	make func(t *testing.T, path string)
}

// kuboCases returns deterministic files and directories of all shapes.
func kuboCases() []kuboCase {
	var cases []kuboCase
	for _, size := range []int{0, 1, ChunkSize - 1, ChunkSize, ChunkSize + 1, 3 * ChunkSize} {
		cases = append(cases, kuboCase{fmt.Sprintf("a file of %d bytes", size), func(t *testing.T, path string) {
			ok(t, os.WriteFile(path, dagtest.Noise(uint64(size), size), 0o600))
		}})
	}
	directory := func(name string, files map[string]string) kuboCase {
		return kuboCase{name, func(t *testing.T, path string) {
			ok(t, os.Mkdir(path, 0o700))
			write(t, path, files)
		}}
	}
	many := map[string]string{}
	for i := range 6000 {
		many[fmt.Sprintf("a name of some length %05d", i)] = fmt.Sprint(i)
	}
	return append(cases,
		directory("an empty folder", nil),
		directory("nested folders", map[string]string{"a/b/c": "deep", "a/é": "other", "z": "", "large": string(dagtest.Noise(9, ChunkSize+9))}),
		directory("a folder of 6,000 names", many),
	)
}

// kuboVectors are the CIDs that Import first produced for kuboCases, which guard against accidental
// changes. TestAgainstKubo checks that Kubo agrees.
var kuboVectors = map[string]string{
	"a file of 0 bytes":       "bafkreihdwdcefgh4dqkjv67uzcmw7ojee6xedzdetojuzjevtenxquvyku",
	"a file of 1 bytes":       "bafkreibquw72ldqsrl46ljevk4s5rljg2tkxjjjxwwfx3rwtk6wk2v4foi",
	"a file of 1048575 bytes": "bafkreievftkqdtqinohcuk3gxfpmy4e2xpp67z77cpgwu3amlg64ahmpda",
	"a file of 1048576 bytes": "bafkreigwlqefbfh3s2uwkci5kv7rosob3g7dnwouiwyx2yiluhfm2kxb7a",
	"a file of 1048577 bytes": "bafybeigd32ybbkqylysdtjycp4ijflk5i4kbdqud35xinhwe43qwg6gnci",
	"a file of 3145728 bytes": "bafybeigh7ipf5hh6xvkvgruvmkhltyvzaafttuatotlkiix4ry7kzvprbm",
	"an empty folder":         "bafybeiczsscdsbs7ffqz55asqdf3smv6klcw3gofszvwlyarci47bgf354",
	"nested folders":          "bafybeiaa6qjkn47xo4ms46lj5qvlyktrrurcgxj7w3rephhvaej7s7vh5u",
	"a folder of 6,000 names": "bafybeicweqwmt7i5374vkjrymaot3unwy5ncn3xxeoawjalmimxgemfa5i",
}

func TestKuboVectors(t *testing.T) {
	for _, c := range kuboCases() {
		path := filepath.Join(t.TempDir(), "in")
		c.make(t, path)
		im, err := Import(t.Context(), newMemory(), path, nil)
		ok(t, err)
		if im.Root.String() != kuboVectors[c.name] {
			t.Errorf("%s has %s now, and had %s", c.name, im.Root, kuboVectors[c.name])
		}
	}
}

// kuboEnv names a Kubo binary.
const kuboEnv = "IPFS_BINARY"

// TestAgainstKubo compares CIDs and CAR files with an offline Kubo, if $IPFS_BINARY names one or
// ipfs is in PATH.
func TestAgainstKubo(t *testing.T) {
	needs.Time(t, "it starts Kubo")
	bin, err := exec.LookPath(cmp.Or(os.Getenv(kuboEnv), "ipfs"))
	if err != nil {
		needs.NotRun(t, "no Kubo to compare with: there is no ipfs in PATH, and $%s names none", kuboEnv)
	}
	k := &kuboNode{t: t, bin: bin, repo: t.TempDir()}
	k.run(nil, "init", "--profile", "unixfs-v1-2025")
	for _, c := range kuboCases() {
		m, path := newMemory(), filepath.Join(t.TempDir(), "in")
		c.make(t, path)
		im, err := Import(t.Context(), m, path, nil)
		ok(t, err)
		added := strings.TrimSpace(string(k.run(nil, "add", "-r", "-Q", "--pin=false", path)))
		equal(t, c.name, im.Root, parse(t, added))

		theirs := k.run(nil, "dag", "export", "--progress=false", added)
		read := newMemory()
		roots, err := ReadCAR(t.Context(), read, bytes.NewReader(theirs), nil)
		ok(t, err)
		equal(t, c.name+": root", roots[0], im.Root)
		equal(t, c.name+": blocks", len(read.Blocks), len(m.Blocks))
		ok(t, Walk(t.Context(), read, im.Root, func(protocol.CID, []byte) error { return nil }))
	}
	k.imports()
	k.convertsCIDv0()
}

// convertsCIDv0 runs the commands in the error for a CIDv0 file. The new file must have the same
// content, including hidden files.
func (k *kuboNode) convertsCIDv0() {
	t, in, work := k.t, k.t.TempDir(), k.t.TempDir()
	files := map[string]string{"a.txt": "a", ".hidden": "h", "sub/large": string(dagtest.Noise(7, ChunkSize+1))}
	write(t, in, files)
	root := strings.TrimSpace(string(k.run(nil, "add", "-r", "-Q", "--hidden", "--cid-version=0", "--raw-leaves=false", in)))
	m := newMemory()
	_, err := ReadCAR(t.Context(), m, bytes.NewReader(k.run(nil, "dag", "export", "--progress=false", root)), nil)
	_, commands, found := strings.Cut(fmt.Sprint(err), "instead: ")
	if !found {
		t.Fatalf("got %v, want an error with Kubo commands", err)
	}
	sh := exec.CommandContext(t.Context(), "sh", "-c", `ipfs() { "$KUBO" --offline "$@"; }; `+commands)
	sh.Dir, sh.Env = work, append(os.Environ(), "IPFS_PATH="+k.repo, "KUBO="+k.bin)
	if out, err := sh.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", commands, err, out)
	}
	converted, err := os.ReadFile(filepath.Join(work, "v1.car"))
	ok(t, err)
	roots, err := ReadCAR(t.Context(), m, bytes.NewReader(converted), nil)
	ok(t, err)
	out := filepath.Join(work, "out")
	ok(t, Export(t.Context(), m, roots[0], out, nil))
	equal(t, "the converted files match", maps.Equal(read(t, out), files), true)
}

// imports checks that Kubo reads a CAR file with content that is new to it.
func (k *kuboNode) imports() {
	m := newMemory()
	data := dagtest.Noise(99, 2*ChunkSize+1)
	root := m.add(k.t, data)
	var car bytes.Buffer
	ok(k.t, WriteCAR(k.t.Context(), &car, m, root))
	k.run(car.Bytes(), "dag", "import", "--pin-roots=false")
	equal(k.t, "what Kubo imported", bytes.Equal(k.run(nil, "cat", root.String()), data), true)
}

// kuboNode runs commands of a Kubo that is never online.
type kuboNode struct {
	t         *testing.T
	bin, repo string
}

// kuboTimeout limits one command.
const kuboTimeout = 2 * time.Minute

func (k *kuboNode) run(in []byte, args ...string) []byte {
	k.t.Helper()
	ctx, cancel := context.WithTimeout(k.t.Context(), kuboTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, k.bin, append([]string{"--offline"}, args...)...)
	var out, log bytes.Buffer
	cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = append(os.Environ(), "IPFS_PATH="+k.repo), bytes.NewReader(in), &out, &log
	if err := cmd.Run(); err != nil {
		k.t.Fatalf("ipfs %s: %v\n%s", strings.Join(args, " "), err, log.String())
	}
	return out.Bytes()
}
