//go:build !linux && !darwin

package tcphost

// setUnsentLimit does nothing, because this system has no TCP_NOTSENT_LOWAT.
func setUnsentLimit(uintptr, int) {}
