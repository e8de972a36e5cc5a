package main_test

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	cli "github.com/meshnode/meshnode/cmd/meshnode"
	"github.com/meshnode/meshnode/internal/feature/sandbox"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// defaultDir is the node directory, relative to HOME, of commands without --dir.
const defaultDir = ".meshnode"

// killFirstNode is how a page kills the node in defaultDir. The test fills in the process ID.
const killFirstNode = "kill -9 PID"

// firstSteps are the pages whose readers have never started a node, so they get no mesh.
var firstSteps = []string{"README.md", quickstart}

var (
	repoRoot    = filepath.Join("..", "..")
	fencedBlock = regexp.MustCompile("(?ms)^```.*?^```")
	shellBlock  = regexp.MustCompile("(?ms)^```sh\n(.*?)^```")
	codeSpan    = regexp.MustCompile("`([^`]+)`")
	inviteToken = regexp.MustCompile(`(?m)^mesh1[\w-]+$`)
)

// docPages returns the README and the pages in the given directories of docs, by path.
func docPages(t *testing.T, dirs ...string) map[string]string {
	t.Helper()
	return docPagesOf(t, repoRoot, dirs...)
}

// docPagesOf is like docPages for the source tree at root.
func docPagesOf(t *testing.T, root string, dirs ...string) map[string]string {
	t.Helper()
	names := []string{filepath.Join(root, "README.md")}
	for _, dir := range dirs {
		found, err := filepath.Glob(filepath.Join(root, "docs", dir, "*.md"))
		if err != nil || len(found) == 0 {
			t.Fatalf("no pages in docs/%s: %v", dir, err)
		}
		names = append(names, found...)
	}
	pages := map[string]string{}
	for _, name := range names {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		pages[filepath.ToSlash(strings.TrimPrefix(name, root+string(filepath.Separator)))] = string(text)
	}
	return pages
}

// TestDocCommands checks every meshnode command in the user documentation against the CLI,
// including those in skipped blocks and in inline code.
func TestDocCommands(t *testing.T) {
	for name, page := range docPages(t, "manual", "recipes", "reference") {
		var commands [][]string
		for _, m := range shellBlock.FindAllStringSubmatch(page, -1) {
			commands = append(commands, meshnodeCommands(m[1])...)
		}
		for _, m := range codeSpan.FindAllStringSubmatch(fencedBlock.ReplaceAllString(page, ""), -1) {
			commands = append(commands, meshnodeCommands(strings.ReplaceAll(m[1], "\n", " "))...)
		}
		for _, args := range commands {
			if len(args) > 0 && args[0] == "COMMAND" {
				continue // a placeholder for any command
			}
			if err := cli.CheckCommandLine(args); err != nil {
				t.Errorf("%s: meshnode %s: %v", name, strings.Join(args, " "), err)
			}
		}
	}
}

// quickstart is the page whose examples run without the e2e tag.
const quickstart = "docs/manual/quickstart.md"

// TestQuickstart runs the code blocks of the manual's first page.
func TestQuickstart(t *testing.T) {
	t.Parallel()
	page, ok := docPages(t, "manual")[quickstart]
	if !ok {
		t.Fatalf("%s does not exist", quickstart)
	}
	runDocExamples(t, repoRoot, map[string]string{quickstart: page}, "--allow-exec")
}

// runDocExamples runs the code blocks of pages against real nodes on loopback. The blocks of a page
// run in order in one terminal. A page gets a mesh of three nodes unless it is one of
// firstSteps, or its first runnable block starts a node. See docBlock for the markup.
//
// The nodes get execFlag wherever a page says --allow-exec. A page that says --sandbox needs a kernel
// that supports it. The files that the blocks read come from the source tree at root.
func runDocExamples(t *testing.T, root string, pages map[string]string, execFlag string) {
	for name, page := range pages {
		blocks, err := parseDocBlocks(page)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		logSkipped(t, name, blocks)
		first := slices.IndexFunc(blocks, docBlock.runs)
		if first < 0 {
			continue
		}
		t.Run(strings.TrimSuffix(filepath.Base(name), ".md"), func(t *testing.T) {
			s := newDocSession(t, root)
			s.execFlag = execFlag
			if !slices.Contains(firstSteps, name) && !startsNode(blocks[first]) {
				s.start(defaultDir, "--name", "one", "--allow-exec")
				s.start("two", "--allow-exec", "--join", s.nodes[defaultDir].invite())
				s.start("three", "--allow-exec", "--join", s.nodes[defaultDir].invite())
			}
			runBlocks(t, name, blocks, s)
		})
	}
}

func logSkipped(t *testing.T, page string, blocks []docBlock) {
	for _, b := range blocks {
		if b.skip != "" {
			t.Logf("%s:%d is not run: %s", page, b.line, b.skip)
		}
	}
}

// docReader follows a page, as its reader would.
type docReader interface {
	// save writes a file in the terminal's directory.
	save(name, text string)
	// arrange does what happens outside the terminal, and reports whether the block was of that kind.
	arrange(b docBlock) bool
	// run runs a shell or Python block, and returns its standard output.
	run(t *testing.T, b docBlock) string
}

// runBlocks runs the blocks of a page in order, and compares their output with what the page shows.
func runBlocks(t *testing.T, page string, blocks []docBlock, reader docReader) {
	for _, b := range blocks {
		if b.file != "" {
			reader.save(b.file, b.text)
			continue
		}
		if reader.arrange(b) || !b.runs() {
			continue
		}
		passed := t.Run(fmt.Sprint("line", b.line), func(t *testing.T) {
			if b.needs != "" {
				needs.Tools(t, b.needs)
			}
			got := reader.run(t, b)
			if b.output != "" && !matchesOutput(b.output, got) {
				t.Errorf("the block\n%s\nprinted\n%s\nbut the page shows\n%s", b.text, got, b.output)
			}
		})
		if !passed {
			t.Fatalf("%s:%d failed; later blocks may depend on it", page, b.line)
		}
	}
}

// docSession is the environment in which the blocks of one page run. The home directory holds
// one directory per node.
type docSession struct {
	*machine
	term  *terminal
	nodes map[string]*process // by directory
	token string              // the last token that a block printed, which replaces TOKEN

	execFlag string // replaces --allow-exec
}

func newDocSession(t *testing.T, root string) *docSession {
	s := &docSession{machine: newMachine(t), nodes: map[string]*process{}}
	needs.Tools(t, "bash")
	work := t.TempDir()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, dir := range []string{"docs", "examples"} {
		check(os.CopyFS(filepath.Join(work, dir), os.DirFS(filepath.Join(root, dir))))
	}
	copyFile(t, filepath.Join(repoRoot, "LICENSE"), filepath.Join(work, "LICENSE"))
	bin, err := filepath.Abs(s.bin)
	check(err)
	python, err := filepath.Abs(filepath.Join(repoRoot, "python"))
	check(err)
	cache, err := os.UserCacheDir() // keeps Go's build cache when HOME changes
	check(err)
	path := t.TempDir()
	check(os.Symlink(bin, filepath.Join(path, "meshnode")))
	bash := exec.Command("bash")
	bash.Dir = work
	bash.Env = append(os.Environ(), "HOME="+s.dir, "MESHNODE_DIR=", "XDG_CACHE_HOME="+cache,
		"PATH="+path+string(os.PathListSeparator)+os.Getenv("PATH"),
		"PYTHONPATH="+python, "PYTHONDONTWRITEBYTECODE=1")
	s.term = openTerminal(t, bash, t.TempDir(), longest)
	return s
}

func needsSandbox(t *testing.T) {
	t.Helper()
	if _, err := sandbox.Probe(); err != nil {
		needs.NotRun(t, "%v", err)
	}
}

func startsNode(b docBlock) bool {
	return b.lang == "sh" && slices.ContainsFunc(meshnodeCommands(b.text), func(args []string) bool {
		if len(args) > 2 && args[0] == "--dir" {
			args = args[2:]
		}
		return len(args) > 0 && (args[0] == "start" || args[0] == "testnet")
	})
}

// startFromBlock runs a "meshnode start" block in the background. The node's directory is the one
// that --dir names. Without --dir, node "one" uses ~/.meshnode, and any other --name gets its own
// directory, as if it ran on a separate machine.
func (s *docSession) startFromBlock(b docBlock) {
	t := s.t
	rest, ok := strings.CutPrefix(strings.ReplaceAll(b.text, "\\\n", " "), "meshnode ")
	if !ok || strings.Count(rest, "\n") != 1 || b.output != "" {
		t.Fatalf("line %d: meshnode start must be alone in its block, with no output shown", b.line)
	}
	expanded := s.term.run(t, `printf '%s\n' `+strings.ReplaceAll(rest, "TOKEN", s.token), 0)
	args := strings.Split(strings.TrimSuffix(expanded, "\n"), "\n")
	dir := defaultDir
	if args[0] == "--dir" {
		dir, args = filepath.Base(args[1]), args[2:]
	} else if at := slices.Index(args, "--name"); at >= 0 && args[at+1] != "one" {
		dir = args[at+1]
	}
	if args[0] == "testnet" {
		s.startTestnet(b, dir)
		return
	}
	if args[0] != "start" {
		t.Fatalf("line %d: meshnode %s cannot run in this test; mark the block", b.line, args[0])
	}
	for i, arg := range args {
		loopback := arg == "--listen" && strings.HasPrefix(args[i+1], "/ip4/127.0.0.1/")
		for _, flag := range []string{"--listen", "--announce", "--bootstrap", "--mdns", "--ipfs-listen"} {
			if strings.HasPrefix(arg, flag) && !loopback {
				t.Fatalf("line %d: %s could leave loopback; mark the block", b.line, arg)
			}
		}
	}
	// The test keeps the node as its own child, so that it can always kill it.
	s.start(dir, slices.DeleteFunc(args[1:], func(arg string) bool { return arg == "--detach" })...)
}

// startTestnet runs a "meshnode testnet" block in the background, and waits until its first node
// answers in ~/dir. The testnet ends with the terminal.
func (s *docSession) startTestnet(b docBlock, dir string) {
	s.term.run(s.t, fmt.Sprintf(`TMPDIR=%q %s &
until meshnode --dir ~/%s status >/dev/null 2>&1; do kill -0 $!; sleep 0.5; done`,
		s.t.TempDir(), strings.TrimSpace(b.text), dir), 0)
}

// start starts or restarts the node in ~/dir on loopback, and waits until all running nodes see
// each other.
func (s *docSession) start(dir string, args ...string) {
	if p := s.nodes[dir]; p != nil {
		p.interrupt()
	}
	if slices.Contains(args, "--sandbox") {
		needsSandbox(s.t)
	}
	if at := slices.Index(args, "--allow-exec"); at >= 0 {
		args[at] = s.execFlag
	}
	s.nodes[dir] = s.machine.start(dir, args...)
	maps.DeleteFunc(s.nodes, func(_ string, p *process) bool {
		select {
		case <-p.exited: // a block stopped, drained or removed it
			return true
		default:
			return false
		}
	})
	s.meets(slices.Collect(maps.Values(s.nodes))...)
}

func (s *docSession) save(name, text string) { s.term.save(s.t, name, text) }

func (s *docSession) arrange(b docBlock) bool {
	if b.action != "" {
		s.t.Fatalf("line %d: only recipes have actions", b.line)
	}
	if !b.runs() || !startsNode(b) {
		return false
	}
	s.startFromBlock(b)
	return true
}

func (s *docSession) run(t *testing.T, b docBlock) string {
	script := b.text
	if strings.Contains(script, killFirstNode) {
		script = strings.ReplaceAll(script, killFirstNode, fmt.Sprint("kill -9 ", s.nodes[defaultDir].cmd.Process.Pid))
	}
	if b.node != "" {
		script = fmt.Sprintf("(export MESHNODE_DIR=%q\n%s)", filepath.Join(s.dir, b.node), script)
	}
	if b.lang == "python" {
		script = fmt.Sprintf("%q example.py", pythonFor(t, b.text))
		s.term.save(t, "example.py", b.text)
	} else if strings.Contains(script, "meshnode sql") {
		script = fmt.Sprintf("(export VIRTUAL_ENV= PATH=%q:$PATH\n%s)", filepath.Dir(needs.Python(t, "duckdb", "fsspec")), script)
	}
	got := s.term.run(t, script, b.status)
	if token := inviteToken.FindString(got); token != "" {
		s.token = token
	}
	return got
}

// pythonFor returns an interpreter that has the packages which a Python block needs.
func pythonFor(t *testing.T, code string) string {
	var modules []string
	for word, needed := range map[string][]string{"joblib": {"joblib"}, "dask": {"dask", "pandas"}, "parquet": {"fsspec", "pyarrow"}} {
		if strings.Contains(code, word) {
			modules = append(modules, needed...)
		}
	}
	return needs.Python(t, modules...)
}
