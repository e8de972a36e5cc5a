package cluster

import (
	"context"
	"io"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/meshfs/treewalk"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// Client is a member's client. Package fleet exports it through Member, so it keeps the methods that it
// had in a release. New routes get none: call them with the client as their connection.
type Client struct{ *localapi.Client }

// Admitted returns the admitted members.
func (c *Client) Admitted(ctx context.Context) ([]api.Admission, error) {
	return route.Members.Call(ctx, c, route.None{})
}

// RemoveMember removes a member from the mesh.
func (c *Client) RemoveMember(ctx context.Context, id peer.ID, o api.RemoveOptions) (api.Removed, error) {
	return route.RemoveMember.Call(ctx, c, route.Removal{ID: id, RemoveOptions: o})
}

// Invitations returns the node's invitations.
func (c *Client) Invitations(ctx context.Context) ([]api.Invitation, error) {
	return route.Invitations.Call(ctx, c, route.None{})
}

// Revoke revokes an invitation.
func (c *Client) Revoke(ctx context.Context, invitation peer.ID) (api.Removed, error) {
	return route.Revoke.Call(ctx, c, route.Removal{ID: invitation})
}

// Meet connects the node to a member.
func (c *Client) Meet(ctx context.Context, addr string) error {
	return route.Meet.Call(ctx, c, route.Address{Addr: addr})
}

// Short counts the content that has too few copies.
func (c *Client) Short(ctx context.Context) (api.Short, error) {
	return route.Short.Call(ctx, c, route.None{})
}

// Drain hands the node's work and data to others.
func (c *Client) Drain(ctx context.Context, o api.DrainOptions, report func(api.DrainStatus)) (api.DrainStatus, error) {
	return route.Drain.Call(ctx, c, o, report)
}

// Undrain ends a drain.
func (c *Client) Undrain(ctx context.Context) error {
	return route.Undrain.Call(ctx, c, route.None{})
}

// Pause stops the node from accepting work.
func (c *Client) Pause(ctx context.Context, d time.Duration) error {
	return route.Pause.Call(ctx, c, route.Duration{For: d})
}

// Resume ends a pause.
func (c *Client) Resume(ctx context.Context) error {
	return route.Resume.Call(ctx, c, route.None{})
}

// AddFor imports a file or directory, and keeps it for a while.
func (c *Client) AddFor(ctx context.Context, path string, keep time.Duration, report api.Progress) (api.Added, error) {
	return route.Add.Call(ctx, c, route.Import{Path: path, Keep: keep}, report)
}

// ExportCAR writes a DAG to w.
func (c *Client) ExportCAR(ctx context.Context, id protocol.CID, w io.Writer) error {
	return route.ExportCAR.Call(ctx, c, id, w)
}

// ImportCAR stores the DAGs of a CAR file.
func (c *Client) ImportCAR(ctx context.Context, r io.Reader, size int64, report api.Progress) (api.ImportedCAR, error) {
	return route.ImportCAR.Call(ctx, c, route.Content{Upload: route.Upload{Body: r, Size: size}}, report)
}

// Pin keeps copies of a DAG.
func (c *Client) Pin(ctx context.Context, root protocol.CID, copies int, keep time.Duration) (api.Pin, error) {
	return route.Pin.Call(ctx, c, route.Pinning{CID: root, Copies: copies, Keep: keep}, nil)
}

// Unpin removes a pin.
func (c *Client) Unpin(ctx context.Context, root protocol.CID) error {
	return route.Unpin.Call(ctx, c, route.Pinning{CID: root})
}

// Pins returns the pin of root, or all pins.
func (c *Client) Pins(ctx context.Context, root protocol.CID) ([]api.Pin, error) {
	return route.Pins.Call(ctx, c, route.Pinning{CID: root})
}

// Collect collects garbage.
func (c *Client) Collect(ctx context.Context, o storage.CollectOptions) (storage.Collected, error) {
	got, err := route.Collect.Call(ctx, c, route.CollectOptions(o), nil)
	return storage.Collected(got), err
}

// Scrub verifies every block.
func (c *Client) Scrub(ctx context.Context, rate int64, report func(damaged int64)) (api.Scrubbed, error) {
	return route.Scrub.Call(ctx, c, route.Rate{Rate: rate}, func(damaged, _ int64) {
		if report != nil {
			report(damaged)
		}
	})
}

// Check verifies every block, and looks for missing ones.
func (c *Client) Check(ctx context.Context, rate int64, report api.Progress) (api.Checked, error) {
	return route.Check.Call(ctx, c, route.Rate{Rate: rate}, report)
}

// IPFS describes the node's IPFS host.
func (c *Client) IPFS(ctx context.Context) (api.IPFSStatus, error) {
	return route.IPFS.Call(ctx, c, route.None{})
}

// ConnectIPFS connects to an IPFS node.
func (c *Client) ConnectIPFS(ctx context.Context, addr string) error {
	return route.ConnectIPFS.Call(ctx, c, route.Address{Addr: addr})
}

// PublishIPFS serves a DAG to IPFS nodes.
func (c *Client) PublishIPFS(ctx context.Context, root protocol.CID) (api.Publication, error) {
	return route.PublishIPFS.Call(ctx, c, route.Root{CID: root}, nil)
}

// UnpublishIPFS stops serving a DAG.
func (c *Client) UnpublishIPFS(ctx context.Context, root protocol.CID) error {
	return route.UnpublishIPFS.Call(ctx, c, route.Root{CID: root})
}

// PublishedIPFS returns the DAGs that are served.
func (c *Client) PublishedIPFS(ctx context.Context) ([]api.Publication, error) {
	return route.PublishedIPFS.Call(ctx, c, route.None{})
}

// FetchIPFS fetches a DAG from IPFS nodes.
func (c *Client) FetchIPFS(ctx context.Context, o api.IPFSFetch, report api.Progress) (api.IPFSFetched, error) {
	return route.FetchIPFS.Call(ctx, c, o, report)
}

// Secrets describes the node's secrets.
func (c *Client) Secrets(ctx context.Context) ([]api.SecretInfo, error) {
	return route.Secrets.Call(ctx, c, route.None{})
}

// SetSecret stores a secret.
func (c *Client) SetSecret(ctx context.Context, name string, value []byte) error {
	return route.SetSecret.Call(ctx, c, route.Secret{Name: name, Value: value})
}

// RemoveSecret removes a secret.
func (c *Client) RemoveSecret(ctx context.Context, name string) error {
	return route.RemoveSecret.Call(ctx, c, route.Secret{Name: name})
}

// RecentJobs returns the newest jobs.
func (c *Client) RecentJobs(ctx context.Context, limit int) ([]api.JobStatus, error) {
	return route.Jobs.Call(ctx, c, route.JobQuery{N: limit})
}

// Watch is like Follow, but does not copy the tasks' results to the node.
func (c *Client) Watch(ctx context.Context, job protocol.CID, stage string, each func(api.TaskDone) error) (api.JobStatus, error) {
	return route.Follow.Call(ctx, c, route.Stage{Job: job, Name: stage, Fetch: "false"}, each)
}

// Stop lets no further task of a job start.
func (c *Client) Stop(ctx context.Context, job protocol.CID) error {
	return route.Stop.Call(ctx, c, job)
}

// Tree is a client for the shared tree.
type Tree struct{ *localapi.Tree }

// Tree returns a client for the shared tree.
func (c *Client) Tree() *Tree { return &Tree{c.Client.Tree()} }

// Walk calls each for a path and everything below it.
func (t *Tree) Walk(ctx context.Context, path string, each func(api.FileInfo) error) error {
	return treewalk.Walk(ctx, t, path, each)
}

// BatchClient is a client for jobs of shell commands.
type BatchClient struct{ c *Client }

// Batch returns a client for jobs of shell commands.
func (c *Client) Batch() BatchClient { return BatchClient{c} }

// Commands returns the state of each command.
func (b BatchClient) Commands(ctx context.Context, job protocol.CID) (all []api.CommandStatus, err error) {
	_, err = route.Commands.Call(ctx, b.c, job, func(s api.CommandStatus) error {
		all = append(all, s)
		return nil
	})
	return all, err
}

// FollowOutput reports the output of running scripts until the job ends.
func (b BatchClient) FollowOutput(ctx context.Context, job protocol.CID, each func(api.OutputChunk) error) error {
	_, err := route.Output.Call(ctx, b.c, job, each)
	return err
}

// Retry runs the failed commands again.
func (b BatchClient) Retry(ctx context.Context, job protocol.CID, spec api.RetrySpec) (api.Retried, error) {
	return route.Retry.Call(ctx, b.c, route.RetryRequest{Job: job, RetrySpec: spec})
}

// Task describes the task of a command.
func (b BatchClient) Task(ctx context.Context, job protocol.CID, task string) (api.CommandTask, error) {
	return route.CommandTask.Call(ctx, b.c, route.Task{Job: job, Name: task})
}

// TaskInput writes the input of a task to w.
func (b BatchClient) TaskInput(ctx context.Context, job protocol.CID, task string, w io.Writer) error {
	return route.TaskInput.Call(ctx, b.c, route.Task{Job: job, Name: task}, w)
}
