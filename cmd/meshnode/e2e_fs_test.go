//go:build e2e

package main_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// TestSharedFiles writes files and keys to a mesh of four nodes, kills the writer, and reads them
// from the others.
func TestSharedFiles(t *testing.T) {
	m := newMachine(t)
	a := m.start("a")
	b := m.start("b", "--join", a.invite())
	c := m.start("c", "--join", a.invite())
	d := m.start("d", "--join", a.invite(), "--allow-exec")
	m.meets(a, b, c, d)

	in := filepath.Join(m.dir, "in")
	for i := range 20 {
		write(t, filepath.Join(in, fmt.Sprint("folder ", i%3), fmt.Sprint(i)), strings.Repeat(fmt.Sprintln("line of", i), i*1000))
	}
	if err := os.Symlink("folder 0", filepath.Join(in, "link")); err != nil {
		t.Fatal(err)
	}
	pipe := filepath.Join(m.dir, "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	a.must("mkdir", "-p", "/data/sets")
	a.must("put", in, "/data/sets/")
	b.must("kv", "put", "config/x", "a value")
	b.must("kv", "put", "config/y", "--file", filepath.Join(in, "folder 1", "1"))
	added := strings.TrimSpace(c.must("add", filepath.Join(in, "folder 2", "8")))
	a.kill()

	write(t, filepath.Join(m.dir, "job.yaml"), "stages: [{name: once, in: [mesh:/copy/8, 'mesh:/copy/1?'], "+
		"steps: [distinct, {filter: \"exec:grep -e 8 -e 11\"}, {coalesce: 1}, {sort: -k3n}]}]")
	out := filepath.Join(m.dir, "out")
	d.must("fs", "get", "/data/sets/in", out)
	for i := range 20 {
		below := filepath.Join(fmt.Sprint("folder ", i%3), fmt.Sprint(i))
		want, _ := os.ReadFile(filepath.Join(in, below))
		if got, err := os.ReadFile(filepath.Join(out, below)); err != nil || string(got) != string(want) {
			t.Errorf("%s differs: %v", below, err)
		}
	}
	if target, err := os.Readlink(filepath.Join(out, "link")); err != nil || target != "folder 0" {
		t.Errorf("the link leads to %q, %v", target, err)
	}
	for _, c := range []struct {
		of   *process
		args string
		want string
	}{
		{d, "kv get config/x", "a value"},
		{c, "kv ls config/ --keys", "config/x\nconfig/y\n"},
		{c, "fs ls /data/sets/in", "folder 0/\nfolder 1/\nfolder 2/\nlink@\n"},
		{b, "fs cat --offset 5 --length 4 /data/sets/in/folder 1/1", "of 1"},
		{b, "fs cat --length 9 /data/sets/in/link/3", "line of 3"},
		{b, "fs find /data --name 1? --type f", "/data/sets/in/folder 0/12\n/data/sets/in/folder 0/15\n/data/sets/in/folder 0/18\n" +
			"/data/sets/in/folder 1/10\n/data/sets/in/folder 1/13\n/data/sets/in/folder 1/16\n/data/sets/in/folder 1/19\n" +
			"/data/sets/in/folder 2/11\n/data/sets/in/folder 2/14\n/data/sets/in/folder 2/17\n"},
		{d, "kv cas config/x --old a?value --new other", ""},
		{b, "kv get config/x", "other"},
		{d, "mv /data/sets/in /moved", ""},
		{d, "du -sh /moved/folder 1", "SIZE       FILES  PATH\n740.2 KiB  7      /moved/folder 1\n"},
		{b, "fs cp -r /moved/folder 2 /copy", ""},
		{c, "rm -rf /moved", ""},
		{c, "mkdir /dots", ""},
		{c, "put " + in + "/. /dots", ""}, // the directory's contents
		{c, "put " + in + "/folder 1/.. /dots/new/", ""},
		{c, "ls /dots", "folder 0/\nfolder 1/\nfolder 2/\nlink@\nnew/\n"},
		{c, "ls /dots/new", "folder 0/\nfolder 1/\nfolder 2/\nlink@\n"},
		{c, "rm -r /dots", ""},
		{c, "ls", "copy/\ndata/\n"},
		{c, "fs ls", "copy/\ndata/\n"},
		{d, "fs ln " + added + " /named", ""},
		{d, "rm " + added, ""},
		{b, "gc --all", "*"},
		{c, "cat /named", strings.Repeat("line of 8\n", 8000)},
		{b, "fs cat /copy/8", strings.Repeat("line of 8\n", 8000)},
		{c, "run --map exec:cat --in mesh:/copy/8", strings.Repeat("line of 8\n", 8000)},
		{c, "ls /copy/1?", "/copy/11\n/copy/14\n/copy/17\n"},
		{c, "mkdir /some", ""},
		{c, "fs cp /copy/1? /some", ""},
		{b, "mv /some/*4 /some/*7 /", ""},
		{b, "get /1* " + m.dir, ""},
		{b, "rm /1*", ""},
		{b, "ls /some/*", "/some/11\n"},
		{c, "cp -r -f /copy/. /some", ""},
		{b, "ls /some/*1", "/some/11\n"},
		{b, "mkdir /more", ""},
		{b, "mv /some/. /more", ""},
		{b, "ls /more/*4", "/more/14\n"},
		{b, "rm -r /more", ""},
		{b, "rm -f /none*", ""},
		{c, "run --map exec:cat --in mesh:/copy/8 --out mesh:/result", ""},
		{b, "fs cat /result", strings.Repeat("line of 8\n", 8000)},
		{b, "ls mesh:/copy/1*", "/copy/11\n/copy/14\n/copy/17\n"},
		{b, "get mesh:/result -o -", strings.Repeat("line of 8\n", 8000)},
		{c, "run --job " + m.dir + "/job.yaml", "line of 8\nline of 11\n"},
		{c, "run --job " + m.dir + "/job.yaml --dry-run", "*"},
		{c, "sort -r --partitions 2 -o mesh:/parts mesh:/copy/8", ""},
		{b, "ls /parts", "part-00000\npart-00001\n"},
		{b, "run --map exec:cat --in mesh:/copy/1?", strings.Repeat("line of 11\n",
			11000) + strings.Repeat("line of 14\n", 14000) + strings.Repeat("line of 17\n", 17000)},
	} {
		if got := c.of.must(words(c.args)...); got != c.want && c.want != "*" {
			t.Errorf("%s prints %.300q, want %.300q", c.args, got, c.want)
		}
	}
	for _, c := range [][2]string{
		{"kv get none", "no such key"},
		{"kv cas config/x --old wrong --new w", `the value of "config/x" is "other"`},
		{"fs ls /none", "/none: no such file or folder"},
		{"rm /none*", "/none*: no such file or folder"},
		{"get /copy/1* /nowhere", "mkdir -p /nowhere"},
		{"put --copies 0 " + in + " /zero", "from 1 to "},
		{"fs put caf\xe9 /x", `the name "caf\xe9" is not valid UTF-8`},
		{"fs put " + pipe + " /x", "pipe is a named pipe; only files"},
		{"mkdir /caf\xe9", `the name "/caf\xe9" is not text (UTF-8)`},
		{"get --force /copy " + filepath.Join(in, "folder 1", "1"), "move it away first"},
		{"fs put " + in + " /data", ""},
		{"fs put " + in + " /data/", "--force"},
		{"fs rm /data", "add -r to remove folders"},
		{"fs cat relative", "does not begin with /"},
		{"unpin " + added, "not pinned"},
		{"rm " + added, "not pinned"},
		{"run --map exec:cat --in mesh:/none/*", "mesh:/none"},
		{"kv cas config/x --old a", "--new VALUE or --delete"},
		{"fs mv /copy/8 /copy/11", "already exists"},
		{"run --map exec:cat --in mesh:/copy/8 --out mesh:/copy", "mesh:/copy is a folder"},
		{"run --map exec:cat --in mesh:/copy/8 --out mesh:/copy/", "mesh:/copy already exists"},
		{"run --map exec:cat --in mesh:/copy/8 --out mesh:/not/there", "fs mkdir -p /not\n"},
		{"fs rm /copy/8 /copy/none", "1 of 2 failed"},
		{"run --map exec:cat --in /copy/11", "mesh:/copy/11"},
		{"put " + in + "/link " + in + " /not/there/", "fs mkdir -p /not/there\n"},
		{"fs mkdir /x/y", "fs mkdir -p /x\n"},
		{"fs put " + in + " /x/y", "fs mkdir -p /x\n"},
		{"cat /data/x", "/data/x"},
		{"get /data/x here", "/data/x"},
		{"get --force " + added + " -o here", "of the shared tree"},
		{"kv put k " + strings.Repeat("v", 64<<10+1), "meshnode fs put"},
		{"fs ln " + added + " /copy/folder/that/is/x", "fs mkdir -p /copy/folder/that/is\n"},
	} {
		args, want := c[0], c[1]
		if want == "" {
			b.must(words(args)...)
			continue
		}
		if _, errout, status := b.run(words(args)...); status == 0 || !strings.Contains(errout, want) {
			t.Errorf("%s: status %d, says %q, want %q", args, status, errout, want)
		}
	}
	for _, args := range []string{"df -h", "ls -lah /copy"} { // -h must not print the help
		if got := c.must(words(args)...); !strings.HasPrefix(got, "NODE ") && !strings.HasPrefix(got, "MODE ") {
			t.Errorf("%s prints %q", args, got)
		}
	}
	for _, args := range []string{"du /none", "ls -l /none"} {
		if got, _, status := c.run(words(args)...); status == 0 || got != "" {
			t.Errorf("%s: status %d, prints %q", args, status, got)
		}
	}
	for _, p := range []*process{b, c, d} {
		p.interrupt()
	}
}

// words splits a command line at spaces. It keeps "folder N" together and turns "a?value" into "a
// value".
func words(line string) []string {
	var out []string
	for word := range strings.SplitSeq(strings.ReplaceAll(line, "folder ", "folder\x00"), " ") {
		word = strings.ReplaceAll(word, "\x00", " ")
		if word == "a?value" {
			word = "a value"
		}
		out = append(out, word)
	}
	return out
}

// TestWriteWithoutSubmitRole checks that each kind of refused write names the role and the remedy.
func TestWriteWithoutSubmitRole(t *testing.T) {
	m := newMachine(t)
	a := m.start("a")
	b := m.start("b", "--join", strings.TrimSpace(a.must("invite", "--roles", "work,store")))
	m.meets(a, b)
	file := filepath.Join(m.dir, "file")
	write(t, file, "text\n")
	a.must("put", file, "/old")
	for _, args := range [][]string{
		{"put", file, "/new"}, {"put", file, file, "/"}, {"put", "-", "/new"}, {"mkdir", "/new"},
		{"cp", "/old", "/new"}, {"mv", "/old", "/new"}, {"rm", "/old"}, {"kv", "put", "key", "value"},
	} {
		_, stderr, status := b.run(args...)
		if status != 1 || !strings.Contains(stderr, "lacks the") || !strings.Contains(stderr, "hint: run this command on a node with the submit role") {
			t.Errorf("%q: status %d, stderr %q", args, status, stderr)
		}
	}
}
