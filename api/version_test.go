package api

import (
	"os"
	"regexp"
	"testing"
)

func TestPythonPackageHasTheSameVersion(t *testing.T) {
	source, err := os.ReadFile("../python/meshnode/__init__.py")
	if err != nil {
		t.Fatal(err)
	}
	declared := regexp.MustCompile(`(?m)^__version__ = "(.*)"$`).FindSubmatch(source)
	if declared == nil {
		t.Fatal("the Python package declares no version")
	}
	if got := string(declared[1]); got != Version {
		t.Errorf("the Python package has version %s, want %s", got, Version)
	}
}
