package lite_test

import (
	"context"
	"fmt"
	"os"

	"github.com/meshnode/meshnode/node/lite"
)

// A small node founds a mesh, and maps a function over a slice. Copies of this program that pass a token from
// Node.Invite as Config.Join would share the calls.
func Example() {
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "meshnode-") // a real node keeps its directory, and so its identity
	if err != nil {
		fmt.Println(err)
		return
	}
	defer os.RemoveAll(dir)

	double := lite.MapFunc(func(_ context.Context, x int) (int, error) { return 2 * x, nil })
	n, err := lite.Start(ctx, lite.Config{
		Dir: dir, Funcs: map[string]lite.Func{"double@1": double},
		Listen: []string{"/ip4/127.0.0.1/tcp/0"}, NoNAT: true, // omit both to admit other machines
	})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer n.Close()

	fmt.Println(lite.Map[int, int](ctx, n, "double@1", []int{1, 2, 3}))
	// Output: [2 4 6] <nil>
}
