package disk

import (
	"bytes"
	"crypto/sha256"
	"io"
	"os"
)

// SameContent reports whether two paths are regular files with equal bytes, or links with one target.
func SameContent(a, b string) bool {
	if target, err := os.Readlink(a); err == nil {
		other, _ := os.Readlink(b)
		return other == target
	}
	infoA, errA := os.Lstat(a)
	infoB, errB := os.Lstat(b)
	if errA != nil || errB != nil {
		return false
	}
	if !infoB.Mode().IsRegular() || infoA.Size() != infoB.Size() {
		return false
	}
	sumA, errA := sumOf(a)
	sumB, errB := sumOf(b)
	return errA == nil && errB == nil && bytes.Equal(sumA, sumB)
}

func sumOf(name string) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	h := sha256.New()
	_, err = io.Copy(h, f)
	return h.Sum(nil), err
}
