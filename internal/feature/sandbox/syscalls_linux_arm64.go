package sandbox

import "golang.org/x/sys/unix"

const auditArch = unix.AUDIT_ARCH_AARCH64

// archRules supervises the calls that link and unlink make, for POSIX shared memory.
func (f *filter) archRules(p *Policy) {
	f.Rule(unix.SYS_LINKAT, allow, when(p.withoutNamespaces(notify), equals(0, atCWD)))
	f.Rule(unix.SYS_UNLINKAT, allow, when(p.withoutNamespaces(notify), equals(0, atCWD)))
}

// modernize does nothing, because this architecture has only the *at calls.
func (c *call) modernize() {}
