package proc

import (
	"os"
	"strconv"
	"strings"
	"sync"
)

// PIDs returns the IDs of all processes.
func PIDs() []int { return numericEntries("/proc") }

// All returns all processes.
func All() (all []Process) {
	for _, pid := range PIDs() {
		if p, err := Read(pid); err == nil {
			all = append(all, p)
		}
	}
	return all
}

// Below returns the elements of all that descend from the process root.
func Below(all []Process, root int) []Process {
	children := map[int][]Process{}
	for _, p := range all {
		if p.PID != root { // a reused ID could close a cycle
			children[p.Parent] = append(children[p.Parent], p)
		}
	}
	found := children[root]
	for i := 0; i < len(found); i++ {
		found = append(found, children[found[i].PID]...)
	}
	return found
}

// Descendants returns the descendants of a process. If the kernel lists each thread's children, it
// reads only those instead of every process on the machine. These lists can be incomplete while
// processes exit.
func Descendants(root int) (found []Process) {
	if !listsChildren() {
		return Below(All(), root)
	}
	for todo := childrenOf(root); len(todo) > 0; todo = todo[1:] {
		if p, err := Read(todo[0]); err == nil {
			found = append(found, p)
			todo = append(todo, childrenOf(p.PID)...)
		}
	}
	return found
}

// listsChildren reports whether the kernel has the files that childrenOf reads
// (CONFIG_PROC_CHILDREN, see proc_pid_children(5)).
var listsChildren = sync.OnceValue(func() bool {
	_, err := os.Stat("/proc/self/task/" + strconv.Itoa(os.Getpid()) + "/children")
	return err == nil
})

// childrenOf returns the children of all threads of a process, including adopted orphans.
func childrenOf(pid int) (children []int) {
	for _, thread := range numericEntries(Path(pid, "task")) {
		list, _ := os.ReadFile(Path(pid, "task/"+strconv.Itoa(thread)+"/children")) // the thread may have exited
		children = append(children, numbers(strings.Fields(string(list)))...)
	}
	return children
}

// numericEntries returns the numeric names in a directory.
func numericEntries(path string) []int {
	dir, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer dir.Close()
	names, _ := dir.Readdirnames(-1)
	return numbers(names)
}

// numbers returns the words that are numbers.
func numbers(words []string) (out []int) {
	for _, word := range words {
		if n, err := strconv.Atoi(word); err == nil {
			out = append(out, n)
		}
	}
	return out
}
