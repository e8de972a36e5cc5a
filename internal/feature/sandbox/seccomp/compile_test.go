//go:build linux && (amd64 || arm64)

package seccomp

import (
	"math/rand/v2"
	"slices"
	"testing"

	"golang.org/x/sys/unix"
)

type call struct {
	arch, number uint32
	args         [6]uint32
}

// run interprets a program as the kernel does.
func (p program) run(t *testing.T, c call) Action {
	var loaded uint32
	for at := 0; ; at++ {
		op := p[at]
		var passes bool
		switch op.Code {
		case unix.BPF_RET | unix.BPF_K:
			return Action(op.K)
		case unix.BPF_LD | unix.BPF_W | unix.BPF_ABS:
			loaded = c.field(op.K)
		case unix.BPF_ALU | unix.BPF_AND | unix.BPF_K:
			loaded &= op.K
		case unix.BPF_JMP | unix.BPF_JA:
			at += int(op.K)
		case unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K:
			passes = loaded == op.K
		case unix.BPF_JMP | unix.BPF_JGT | unix.BPF_K:
			passes = loaded > op.K
		case unix.BPF_JMP | unix.BPF_JGE | unix.BPF_K:
			passes = loaded >= op.K
		default:
			t.Fatalf("unknown instruction %+v", op)
		}
		if passes {
			at += int(op.Jt)
		} else {
			at += int(op.Jf)
		}
	}
}

func (c call) field(offset uint32) uint32 {
	switch offset {
	case offsetNumber:
		return c.number
	case offsetArch:
		return c.arch
	}
	return c.args[(offset-offsetArgs)/8]
}

// want returns the verdict that the documentation of Filter promises.
func (f *Filter) want(c call) Action {
	if c.arch != f.arch || c.number > f.last {
		return Fail(unix.ENOSYS)
	}
	at := slices.IndexFunc(f.rules, func(r rule) bool { return r.number == c.number })
	if at < 0 {
		return f.otherwise
	}
	fails := func(cond Condition) bool { return c.args[cond.arg]&cond.mask != cond.value }
	for _, clause := range f.rules[at].clauses {
		if !slices.ContainsFunc(clause.when, fails) {
			return clause.then
		}
	}
	return f.rules[at].otherwise
}

func TestProgramDecidesAsItsRules(t *testing.T) {
	const arch, last = 7, 300
	for seed := range uint64(50) {
		random := rand.New(rand.NewPCG(seed, 0))
		f := New(arch, last)
		for range random.IntN(200) {
			var clauses []Clause
			for range random.IntN(4) {
				all := []Condition{Equals(random.IntN(6), random.Uint32N(3)), HasFlags(random.IntN(6), 1), Masked(random.IntN(6), 2, 0)}
				clauses = append(clauses, When(Action(random.Uint32()), all[random.IntN(4):]...))
			}
			f.Rule(random.Uint32N(last+1), Action(random.Uint32()), clauses...)
		}
		f.Otherwise(Allow)

		p := f.compile()
		for i := range uint32(10 * (last + 5)) {
			c := call{arch: arch, number: i / 10}
			if i%10 == 0 {
				c.arch++
			}
			for arg := range c.args {
				c.args[arg] = random.Uint32N(4)
			}
			if got, want := p.run(t, c), f.want(c); got != want {
				t.Fatalf("seed %d: the verdict for %+v is %#x, want %#x", seed, c, got, want)
			}
		}
	}
}
