//go:build linux && (amd64 || arm64)

package seccomp

import (
	"cmp"
	"math"
	"slices"

	"golang.org/x/sys/unix"
)

// Offsets in struct seccomp_data, on a little-endian machine.
const (
	offsetNumber = 0
	offsetArch   = 4
	offsetArgs   = 16
)

// maxInTurn is the number of rules that are tried one after the other. More are split in halves, because the kernel
// runs a new filter once for every system call, to find those that it always allows.
const maxInTurn = 12

// program is a classic BPF program; see seccomp(2).
type program []unix.SockFilter

// compile returns the program that decides as the filter does.
func (f *Filter) compile() program {
	rules := slices.Clone(f.rules)
	slices.SortStableFunc(rules, func(a, b rule) int { return cmp.Compare(a.number, b.number) })
	rules = slices.CompactFunc(rules, func(a, b rule) bool { return a.number == b.number })

	p := program{
		load(offsetArch),
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: f.arch, Jt: 1},
		verdict(Fail(unix.ENOSYS)),
		load(offsetNumber),
		skipUnless(unix.BPF_JGT, f.last, 1),
		verdict(Fail(unix.ENOSYS)),
	}
	return p.search(rules, f.otherwise)
}

// search appends the code that finds the rule for the loaded number among sorted rules.
func (p program) search(rules []rule, otherwise Action) program {
	if len(rules) <= maxInTurn {
		for _, r := range rules {
			p = p.decide(r)
		}
		return append(p, verdict(otherwise))
	}

	lower, upper := rules[:len(rules)/2], rules[len(rules)/2:]
	p = append(p, skipUnless(unix.BPF_JGE, upper[0].number, 1))
	jump := len(p)
	p = append(p, unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JA}) // only this kind of jump reaches far
	p = p.search(lower, otherwise)
	p[jump].K = uint32(len(p) - jump - 1)
	return p.search(upper, otherwise)
}

// decide appends the code that returns a rule's verdict if the loaded number is the rule's.
func (p program) decide(r rule) program {
	test := len(p)
	p = append(p, skipUnless(unix.BPF_JEQ, r.number, 0))
	for _, c := range r.clauses {
		p = p.try(c)
	}
	p = append(p, verdict(r.otherwise))
	p.skipToEnd(test)
	return p
}

// try appends the code that returns a clause's verdict if all of its conditions hold.
func (p program) try(c Clause) program {
	var tests []int
	for _, condition := range c.when {
		p = append(p, load(offsetArgs+8*condition.arg))
		if condition.mask != math.MaxUint32 {
			p = append(p, unix.SockFilter{Code: unix.BPF_ALU | unix.BPF_AND | unix.BPF_K, K: condition.mask})
		}
		tests = append(tests, len(p))
		p = append(p, skipUnless(unix.BPF_JEQ, condition.value, 0))
	}
	p = append(p, verdict(c.then))
	for _, test := range tests {
		p.skipToEnd(test)
	}
	return p
}

// skipToEnd makes a comparison that fails continue after the last instruction so far.
func (p program) skipToEnd(test int) {
	distance := len(p) - test - 1
	if distance > math.MaxUint8 {
		panic("seccomp: a rule has too many clauses")
	}
	p[test].Jf = uint8(distance)
}

func load(offset int) unix.SockFilter {
	return unix.SockFilter{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: uint32(offset)}
}

func verdict(a Action) unix.SockFilter {
	return unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: uint32(a)}
}

// skipUnless skips n instructions unless the loaded value passes a comparison with k.
func skipUnless(comparison uint16, k uint32, n uint8) unix.SockFilter {
	return unix.SockFilter{Code: unix.BPF_JMP | comparison | unix.BPF_K, K: k, Jf: n}
}
