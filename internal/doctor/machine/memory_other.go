//go:build !linux && !darwin

package machine

// Memory is unknown here: a node promises 1 GiB a slot then.
func Memory() int64 { return 0 }
