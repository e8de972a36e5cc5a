// Command queens counts the ways to place queens on a chessboard so that none attacks another. The search is a
// recursion, whose subtasks spread over three nodes in this process.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"slices"

	"github.com/meshnode/meshnode/examples/nodes"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/node/call"
)

// sharedRows is the number of rows whose choices become subtasks. The rest of a search is too short to be worth one.
const sharedRows = 2

// Board has a queen in each of its first rows.
type Board struct {
	Size    int
	Columns []int
}

// queens is a function, because a variable could not refer to itself through solve.
func queens() *call.Func[Board, int] { return call.Define("queens@1", solve) }

func solve(ctx context.Context, b Board) (total int, err error) {
	if len(b.Columns) >= min(sharedRows, b.Size) {
		return b.count(ctx), ctx.Err()
	}
	counts, err := queens().Map(ctx, call.Node(ctx), b.next()) // others use this slot meanwhile
	for _, count := range counts {
		total += count
	}
	return total, err
}

// next returns the boards that have a safe queen in one more row.
func (b Board) next() (boards []Board) {
	for column := range b.Size {
		if b.isSafe(column) {
			boards = append(boards, Board{b.Size, append(slices.Clip(b.Columns), column)})
		}
	}
	return boards
}

func (b Board) isSafe(column int) bool {
	for row, taken := range b.Columns {
		distance := len(b.Columns) - row
		if taken == column || taken == column-distance || taken == column+distance {
			return false
		}
	}
	return true
}

// count finishes the search here, unless ctx is canceled.
func (b Board) count(ctx context.Context) (total int) {
	if len(b.Columns) == b.Size {
		return 1
	}
	if ctx.Err() != nil {
		return 0
	}
	for _, next := range b.next() {
		total += next.count(ctx)
	}
	return total
}

func main() {
	size := flag.Int("size", 12, "rows of the board")
	token := flag.String("join", "", "invitation `token` of the mesh to join")
	flag.Parse()

	ctx := context.Background()
	err := nodes.Run(ctx, 3, *token, call.Funcs(queens()), func(n *node.Node) error {
		job, err := queens().Submit(ctx, n, Board{Size: max(0, *size)})
		if err != nil {
			return err
		}
		total, err := job.Wait(ctx)
		if err == nil {
			fmt.Println(total, "solutions")
		}
		return err
	})
	if err != nil {
		log.Fatal(err)
	}
}
