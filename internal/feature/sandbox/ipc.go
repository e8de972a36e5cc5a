//go:build linux && (amd64 || arm64)

package sandbox

import "github.com/meshnode/meshnode/internal/feature/sandbox/sysv"

// takeIPC gives a box an empty IPC namespace. If the system refuses one, the filter denies System V's calls.
//
// Older kernels free only a few dozen namespaces in a second, so one that stays empty serves the next command.
func (h *Helper) takeIPC(b *Box) {
	if !b.policy.Layers.Namespaces || !b.policy.Confines() {
		return
	}
	b.ipc, h.spareIPC = h.spareIPC, nil
	if b.ipc != nil {
		return
	}
	created := make(chan *sysv.Namespace)
	onOwnThread(func() {
		ipc, _ := sysv.Unshare()
		created <- ipc
	})
	b.ipc = <-created
}

// enterIPC moves the calling thread to the box's IPC namespace, if it has one.
func (b *Box) enterIPC() error {
	if b.ipc == nil {
		return nil
	}
	return b.ipc.Enter()
}

// releaseIPC frees whatever the command has left in its IPC namespace.
func (b *Box) releaseIPC() {
	switch {
	case b.ipc == nil:
	case b.ipc.IsEmpty():
		b.helper.spareIPC = b.ipc
	default:
		b.ipc.Close()
	}
}

// IPCMemory is like sysv.Namespace.Memory for the command's objects. A nil Box has none.
func (b *Box) IPCMemory() (attached, apart int64) {
	if b == nil || b.ipc == nil {
		return 0, 0
	}
	return b.ipc.Memory()
}
