// Command bills shares work among several processes, each of which embeds a node. The first process
// prints the command that starts the others. Each of those maps a function over some orders.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"time"

	"github.com/meshnode/meshnode/node"
)

func main() {
	if len(os.Args) < 2 || len(os.Args) > 3 {
		log.Fatal("usage: bills FOLDER [TOKEN]")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, os.Args[1], append(os.Args, "")[2]); err != nil {
		log.Fatal(err)
	}
}

func bill(ctx context.Context, order int) (string, error) {
	if order == 13 {
		return "", errors.New("no such order")
	}
	return fmt.Sprintf("order %d: %d EUR", order, 5*order), nil
}

func run(ctx context.Context, directory, token string) error {
	n, err := node.Start(ctx, node.Config{
		Dir: directory, Join: token, // an empty token creates a new mesh
		Funcs: map[string]node.Func{"bill@1": node.MapFunc(bill)}, // @1 is the function's version
	})
	if err != nil {
		return err
	}
	defer n.Close()
	if token == "" {
		token, err = n.Invite(node.InviteOptions{Nodes: 2})
		fmt.Println("in two other terminals: go run ./examples/bills FOLDER", token)
		<-ctx.Done() // serve the other nodes until Ctrl-C
		return err
	}
	bills, err := node.MapWith[int, string](ctx, n, "bill@1", []int{11, 12, 13, 14}, node.MapOptions{Limit: time.Minute, Partial: true})
	var failed node.ItemErrors // each has the item's index, the node and its log
	if err != nil && !errors.As(err, &failed) {
		return err
	}
	fmt.Printf("%q\n%v\n", bills, failed)
	return nil
}
