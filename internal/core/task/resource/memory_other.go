//go:build unix && !linux

package resource

// Without /proc, memory is not measured, so a Budget evicts nothing.

func processMemory(int) int64 { return 0 }

func descendantMemory(int, int64) int64 { return 0 }

func availableMemory() (bytes int64, known bool) { return 0, false }
