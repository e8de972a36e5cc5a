//go:build e2e

package main_test

import "testing"

func init() {
	buildLatest = func(t *testing.T) string { return earlierBinary(t, latest) }
}
