package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/net/mesh"
	"github.com/meshnode/meshnode/internal/net/wire"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// Whoever is the first of those that keep a bucket looks after the DAGs that the pins in
// it name: it has copies made where some are missing.

const (
	// tendEvery is how often it looks, and tendFirst when it does so first: a mesh that
	// starts has not found itself yet.
	tendEvery = 10 * time.Minute
	tendFirst = 30 * time.Second
	// repairGrace is how long a node may be gone until copies are made in the place of
	// those it had: a machine that is started again, with updates too, has them still. What
	// has one copy left does not wait.
	repairGrace = 10 * time.Minute
	// tendPause is how long after a change of who lives it looks for what has one copy
	// left: more may change.
	tendPause = time.Second
	// tendRoom is when it looks again after copies could not be made for want of room.
	tendRoom = time.Minute
	// tendAgain is when it tries again what did not work.
	tendAgain = 10 * time.Second
	// settleWait is how long after it was written what is said of a pin is taken for
	// what is meant: a path is named after its content is pinned.
	settleWait = 10 * time.Minute
	// checkPathsEvery is how often it looks whether paths say what their pins do.
	checkPathsEvery = time.Hour
)

// tending is what the node that looks after pins knows. Only its goroutine uses it.
type tending struct {
	n       *Node
	holders map[protocol.CID][]peer.ID // of those it looks after, when it last looked
	looked  bool                       // it has, since it started
	checked time.Time                  // when paths were last compared with pins
}

// tend has what is pinned held by enough nodes, until this node ends.
func (n *Node) tend() {
	select {
	case <-n.mesh.Ready():
	case <-n.ctx.Done():
		return
	}
	t := &tending{n: n, holders: map[protocol.CID][]peer.ID{}, checked: time.Now()}
	timer := time.NewTimer(n.cfg.patience(tendFirst))
	defer timer.Stop()
	full := time.Now().Add(n.cfg.patience(tendFirst))
	next := full // when it looks for what has one copy left, and counts: then at the latest
	rest := countSoon
	var recount recounts
	changed := n.mesh.Changed()
	for {
		select {
		case <-n.ctx.Done():
			return
		case <-changed: // also while it looked
			changed, recount = n.mesh.Changed(), recounts{}
			full = earlier(full, time.Now().Add(n.cfg.patience(repairGrace)))
			next = time.Now().Add(tendPause)
		case <-n.short.pinned: // it is not put off by each
			next = earlier(next, time.Now().Add(rest))
		case now := <-timer.C:
			again := false
			if now.Before(full) {
				if again = t.rescue(n.ctx); again { // of a pin that came here after the last look, too
					full = earlier(full, now.Add(n.cfg.patience(repairGrace)))
				}
				rest = max(countSoon, countShare*time.Since(now))
			} else {
				var after time.Duration
				after, again = t.look(n.ctx)
				full = now.Add(after)
			}
			if next = full; again {
				next = earlier(full, time.Now().Add(max(rest, n.cfg.patience(recount.next()))))
			}
		}
		timer.Reset(time.Until(next))
	}
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

// mine are the pins of the buckets that this node looks after, by bucket, and the paths
// that they are for.
func (t *tending) mine(ctx context.Context) (byBucket map[int]map[protocol.CID]int, pins []Pin) {
	members := t.n.storingIn("")
	first := map[int]bool{}
	byBucket = map[int]map[protocol.CID]int{}
	err := standingPins(ctx, t.n.store, t.n.absolute(), func(p Pin) {
		bucket := pinName(p.CID, p.Path).Bucket()
		if _, known := first[bucket]; !known {
			ranked := scheduler.Keepers(bucket, members)
			first[bucket] = len(ranked) > 0 && ranked[0] == t.n.id
		}
		if first[bucket] {
			if byBucket[bucket] == nil {
				byBucket[bucket] = map[protocol.CID]int{}
			}
			byBucket[bucket][p.CID] = max(byBucket[bucket][p.CID], p.Copies)
			pins = append(pins, p)
		}
	})
	if err != nil {
		t.n.log.Warn("pins not read", "error", err)
	}
	return byBucket, pins
}

// look has all that this node looks after held by enough, and returns after what time to do
// so again, and whether copies lack that there could be.
func (t *tending) look(ctx context.Context) (again time.Duration, lacks bool) {
	byBucket, pins := t.mine(ctx)
	away, again := t.n.justGone()
	holders := map[protocol.CID][]peer.ID{}
	for bucket, roots := range byBucket {
		byCopies := map[int][]protocol.CID{}
		for c, copies := range roots {
			byCopies[copies] = append(byCopies[copies], c)
		}
		for copies, all := range byCopies {
			slices.Sort(all)
			for some := range slices.Chunk(all, maxHoldRoots) {
				copies := max(copies-away, min(copies, doubleCopies))
				switch least, err := t.n.placeAt(ctx, bucket, some, copies); {
				case err != nil:
					t.n.log.Info("copies of what is pinned not made", "bucket", bucket, "error", err)
					again = tendAgain
				case least < min(copies, len(t.n.storingIn(""))):
					again = min(again, tendRoom)
				}
				for c, ids := range t.n.findHolders(ctx, some, t.n.mesh.Alive(), wire.CallWait).by {
					holders[c] = ids
				}
			}
		}
	}
	t.holders, t.looked = holders, true
	lacks = t.reckon(ctx, byBucket)
	if time.Since(t.checked) > checkPathsEvery {
		t.checked = time.Now()
		t.checkPaths(ctx, pins)
	}
	return again, lacks
}

// justGone counts the members that keep copies and have gone a short while ago: each may have one
// of whatever lacks one, and be back with it. Next is when there may be fewer of them.
func (n *Node) justGone() (count int, next time.Duration) {
	next = tendEvery
	for _, m := range slices.Concat(n.mesh.Members(), n.mesh.Away()) { // these have gone before this node started
		gone := m.State == mesh.StateDead || m.State == mesh.StateLeft || m.State == mesh.StateAway
		left := n.cfg.patience(repairGrace) - time.Since(m.Turned)
		if gone && left > 0 && slices.Contains(n.mesh.Roles(m.ID), protocol.RoleStore) {
			count, next = count+1, min(next, left)
		}
	}
	return count, next
}

// rescue has copies made at once of what has one left, and counts what has too few: it
// returns whether copies lack that there could be.
func (t *tending) rescue(ctx context.Context) (lacks bool) {
	alive := t.n.mesh.Alive()
	byBucket, _ := t.mine(ctx)
	for bucket, roots := range byBucket {
		byCopies := map[int][]protocol.CID{}
		for c, copies := range roots {
			had := t.holders[c]
			if len(had) > 0 && liveOf(had, alive) <= 1 && copies > 1 {
				byCopies[copies] = append(byCopies[copies], c)
			}
		}
		for copies, some := range byCopies {
			if _, err := t.n.placeAt(ctx, bucket, some, copies); err != nil {
				t.n.log.Warn("copies of what had one left not made", "bucket", bucket, "error", err)
			}
			for _, c := range some {
				delete(t.holders, c) // to be asked for
			}
		}
	}
	return t.reckon(ctx, byBucket)
}

// checkPaths unpins content of paths that say otherwise by now: of a node that died
// between two writes.
func (t *tending) checkPaths(ctx context.Context, pins []Pin) {
	before := t.n.absolute().Add(-settleWait)
	for _, p := range pins {
		if p.Path == "" || p.At.After(before) {
			continue
		}
		is, err := t.n.Tree().stat(ctx, p.Path)
		if err != nil || is != nil && is.CID == p.CID {
			continue
		}
		if err := t.n.unpin(ctx, p.CID, p.Path); err != nil && !errors.Is(err, ErrNotPinned) {
			t.n.log.Info("content of a path not let go", "path", p.Path, "cid", p.CID, "error", err)
		}
	}
}

// conflictWait is how long a name has to stand until what lost against it is kept beside
// it: who writes it may be about to write it again.
const conflictWait = 20 * time.Second

// conflictTries is how often that is tried, while too few of those who keep names answer.
const conflictTries = 30

// conflict is told that of two entries which were written without knowing of each other,
// one counts. If what loses is a file of the tree with other content, it is kept beside
// the one that counts; each of the nodes that keep the name sees to it.
func (n *Node) conflict(loser *protocol.Entry) {
	if loser.Space != protocol.SpaceFiles || loser.Deleted {
		return
	}
	lost, err := infoOf(loser)
	if err != nil || lost == nil || lost.Kind != KindFile {
		return
	}
	n.wg.Go(func() {
		for range conflictTries {
			select {
			case <-time.After(n.cfg.patience(conflictWait)):
			case <-n.ctx.Done():
				return
			}
			if err = n.keepLoser(n.ctx, loser, lost); err == nil {
				return
			}
		}
		n.log.Warn("the loser of a conflict is not kept", "path", lost.Path, "cid", lost.CID, "error", err)
	})
}

func (n *Node) keepLoser(ctx context.Context, loser *protocol.Entry, lost *FileInfo) error {
	e, err := n.entries.Read(ctx, treeName(lost.Path))
	if err != nil {
		return err
	}
	is, err := infoOf(e)
	if err != nil {
		return err
	}
	if last, _ := e.LastOf(loser.Stamp.By, loser.Stamp); is != nil && is.CID == lost.CID || last.Compare(loser.Stamp) >= 0 {
		return nil // it was written again, with or without knowing of the other
	}
	if is != nil && is.Kind == KindFile { // another side may have let it go
		if _, err := n.pin(ctx, Pin{CID: is.CID, Path: is.Path, Copies: is.Copies}); err != nil {
			return err
		}
	}
	beside := *lost
	beside.Path = conflictPath(lost.Path, loser.Stamp)
	if there, err := n.Tree().stat(ctx, beside.Path); err != nil || there != nil {
		return err
	}
	n.log.Info("a file that lost a conflict is kept beside the other", "path", beside.Path)
	if _, err := n.pin(ctx, Pin{CID: beside.CID, Path: beside.Path, Copies: beside.Copies}); err != nil {
		return err
	}
	_, err = n.Tree().set(ctx, &beside, func(there *FileInfo) error {
		if there != nil {
			return fs.ErrExist
		}
		return nil
	})
	if errors.Is(err, fs.ErrExist) {
		err = nil
	}
	return err
}

// conflictPath is where a file goes that lost: "a.txt" becomes
// "a.conflict-20260102T030405-7kPZ3jQ2.txt", by the time when it was written and the end
// of its writer's ID.
func conflictPath(name string, s protocol.Stamp) string {
	dir, base := path.Split(name)
	ext := path.Ext(base)
	if ext == base { // .profile
		ext = ""
	}
	id := s.By.String()
	mark := fmt.Sprintf(".conflict-%s-%s", time.UnixMicro(s.At).UTC().Format("20060102T150405"), id[max(0, len(id)-8):])
	stem := strings.TrimSuffix(base, ext)
	for len(stem)+len(mark)+len(ext) > maxPathName || len(dir)+len(stem)+len(mark)+len(ext) > protocol.MaxEntryKey {
		cut := []rune(stem)
		if len(cut) == 0 {
			return path.Join(dir, mark[1:])
		}
		stem = string(cut[:len(cut)-1])
	}
	return dir + stem + mark + ext
}
