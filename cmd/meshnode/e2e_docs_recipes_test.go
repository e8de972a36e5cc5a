//go:build e2e

package main_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// downloadsVar names a directory with a subdirectory for each recipe that installs something, because
// a recipe's machines have no Internet. The user nobody must be able to read it.
const downloadsVar = "MESHNODE_TEST_DOWNLOADS"

// longestHeavy bounds one block of a heavy recipe, which may send gigabytes of packages.
const longestHeavy = 10 * time.Minute

const laptopAddress = "45.10.1.1"

var recipeWorkers = []string{"box1", "box2", "box3"}

// recipeActions holds what a page can call with <!-- test: do NAME -->. An action plays the world around
// the reader, such as a server or a failing machine, or checks what the page only claims.
var recipeActions = map[string]func(*recipe){}

// TestLightRecipes runs the pages of docs/recipes that are cheap enough for every change.
func TestLightRecipes(t *testing.T) {
	t.Parallel()
	runRecipes(t, false)
}

// TestHeavyRecipes runs all other pages of docs/recipes.
func TestHeavyRecipes(t *testing.T) {
	needs.Time(t, "the pages install large programs")
	runRecipes(t, true)
}

func runRecipes(t *testing.T, heavy bool) {
	if !onLinux() {
		needs.NotRun(t, "the machines of a recipe need Linux")
	}
	for _, page := range recipePages(t) {
		for _, b := range page.blocks {
			if b.action != "" && recipeActions[b.action] == nil {
				t.Fatalf("%s:%d: there is no action %s", page.path, b.line, b.action)
			}
		}
		if page.heavy != heavy {
			continue
		}
		t.Run(page.name(), func(t *testing.T) {
			logSkipped(t, page.path, page.blocks)
			runBlocks(t, page.path, page.blocks, newRecipe(t, page))
		})
	}
}

// recipe is the world of one page: a laptop that runs no commands, and three sandboxed workers. Each is a
// bareMachine in a network namespace of its name. The reader's terminal is on the laptop.
type recipe struct {
	*machine
	page      recipePage
	root      string // see installForNobody
	downloads string // the page's, if it has any
	lan       *lan
	laptop    *process
	workers   map[string]*process
	term      *terminal
}

func newRecipe(t *testing.T, page recipePage) *recipe {
	r := &recipe{page: page, workers: map[string]*process{}}
	needs.Tools(t, "bash", "setpriv")
	needs.Tools(t, page.programs...)
	needsSandbox(t)
	if page.downloads {
		r.downloads = downloadsOf(t, page.name())
	}
	r.machine = newMachine(t)
	r.connect()
	r.root = installForNobody(r.machine, "/usr/bin:/bin", append([]string{"laptop"}, recipeWorkers...)...)
	r.startLaptop()
	for _, name := range recipeWorkers {
		r.startWorker(name, "--join", r.laptop.invite())
	}
	r.meetAll()
	r.openTerminal()
	return r
}

func downloadsOf(t *testing.T, page string) string {
	dir := filepath.Join(os.Getenv(downloadsVar), page)
	if _, err := os.Stat(dir); err != nil || !filepath.IsAbs(dir) {
		needs.NotRun(t, "%s names no directory with the downloads of %s; the scripts in .ci fetch them", downloadsVar, page)
	}
	return dir
}

// connect creates the machines' networks. The addresses look public, because only such a node relays.
func (r *recipe) connect() {
	r.lan = newLAN(r.t)
	r.lan.host("laptop", laptopAddress+"/16")
	for i, name := range recipeWorkers {
		address := fmt.Sprintf("45.10.%d.1/16", i+2)
		if r.page.nat {
			r.lan.behind(name, "r"+name, address, "192.168.1.2/24", "random")
		} else {
			r.lan.host(name, address)
		}
	}
}

func (r *recipe) startLaptop() {
	r.laptop = r.startIn(r.lan.space("laptop"), "laptop")
}

func (r *recipe) startWorker(name string, args ...string) {
	args = slices.Concat([]string{"--sandbox"}, r.page.workerFlags, args)
	r.workers[name] = r.startIn(r.lan.space(name), name, args...)
}

// meetAll waits until all four nodes see each other.
func (r *recipe) meetAll() {
	nodes := []*process{r.laptop}
	for _, name := range recipeWorkers {
		nodes = append(nodes, r.workers[name])
	}
	r.meets(nodes...)
}

// openTerminal opens the reader's terminal in an empty directory. The reader's clone is ~/meshnode,
// of which only the Python package exists.
func (r *recipe) openTerminal() {
	t := r.t
	clone := r.root + "/homes/laptop/meshnode"
	if err := os.CopyFS(clone+"/python", os.DirFS(filepath.Join(repoRoot, "python"))); err != nil {
		t.Fatal(err)
	}
	r.lan.do("chown", "-R", "65534:65534", clone)
	limit := longest
	if r.page.heavy {
		limit = longestHeavy
	}
	bash := exec.Command("ip", "netns", "exec", r.lan.space("laptop"), r.root+"/on-laptop", "bash")
	bash.Dir = r.root
	r.term = openTerminal(t, bash, r.root, limit)
	r.term.isQuiet = true
	r.sh(fmt.Sprintf(`mkdir ~/work ~/bin
		cd ~/work
		ln -s %q ~/bin
		export PATH=~/bin:$PATH LANG=C.UTF-8 MESHNODE_DIR=%q`, r.root+"/meshnode", r.laptop.home))
	if r.page.downloads {
		r.sh(fmt.Sprintf(`DOWNLOADS=%q
			PATH=$PATH:$DOWNLOADS/bin
			export PIP_NO_INDEX=1 PIP_FIND_LINKS=$DOWNLOADS/wheels UV_OFFLINE=1 UV_FIND_LINKS=$DOWNLOADS/wheels`, r.downloads))
	}
}

// sh runs a script that must succeed in the reader's terminal, and returns its standard output.
func (r *recipe) sh(script string) string {
	r.t.Helper()
	return r.term.run(r.t, script, 0)
}

func (r *recipe) save(name, text string) { r.term.save(r.t, name, text) }

func (r *recipe) arrange(b docBlock) bool {
	if b.action == "" {
		return false
	}
	recipeActions[b.action](r)
	return true
}

func (r *recipe) run(t *testing.T, b docBlock) string {
	if b.lang == "python" {
		r.term.save(t, "example.py", b.text)
		return r.term.run(t, "python3 example.py", b.status)
	}
	return r.term.run(t, b.text, b.status)
}
