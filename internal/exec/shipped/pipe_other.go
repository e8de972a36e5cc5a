//go:build !linux

package shipped

// growPipe does nothing, because only Linux can resize a pipe.
func growPipe(int) {}
