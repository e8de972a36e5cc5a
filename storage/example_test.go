package storage_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/meshnode/meshnode/storage"
)

// A file is named by the hash of its content, its CID, which is all that a reader needs.
func Example() {
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "store-")
	if err != nil {
		fmt.Println(err)
		return
	}
	defer os.RemoveAll(dir)

	store, err := storage.Open(dir)
	if err != nil {
		fmt.Println(err)
		return
	}
	defer store.Close()

	root, size, err := storage.Write(ctx, store, strings.NewReader("hello"))
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(root, "has", size, "bytes")

	file, err := storage.NewFile(ctx, store, root)
	if err != nil {
		fmt.Println(err)
		return
	}
	content, err := io.ReadAll(file)
	fmt.Println(string(content), err)
	// Output:
	// bafkreibm6jg3ux5qumhcn2b3flc3tyu6dmlb4xa7u5bf44yegnrjhc4yeq has 5 bytes
	// hello <nil>
}
