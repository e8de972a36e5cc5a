package jobname

import (
	"crypto/sha256"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// outage is when the nodes went offline that a partial list lacks.
var outage = time.Unix(1e9, 0)

func memberID(key string) peer.ID {
	sum := sha256.Sum256([]byte(key))
	return peer.ID("\x12\x20" + string(sum[:]))
}

func jobID(index int) protocol.CID { return protocol.JobID([]byte{byte(index)}) }

func tail(id string) string { return id[len(id)-minPartialID:] }

// viewOf returns the view of the member "me". Its jobs are "SUBMITTER NAME TRAIT..., ...", newest first.
func viewOf(jobs string) View {
	v := View{Self: memberID("me")}
	var peers []api.Peer
	roles := map[peer.ID][]string{}
	for _, m := range []struct{ key, name, role string }{
		{"me", "me", "submit"}, {"ada", "ada", "work"}, {"bob", "bob", "admin"}, {"nas", "nas", "store"},
		{"eve", "eve", "submit"}, {"pc1", "pc", "work"}, {"pc2", "pc", "work"}, {"unnamed", "", "work"},
	} {
		v.Members = append(v.Members, api.Admission{ID: memberID(m.key)})
		roles[memberID(m.key)] = []string{m.role}
		peers = append(peers, api.Peer{ID: memberID(m.key), Name: m.name, State: api.Away})
	}
	for key, name := range map[string]string{"gone": "gone", "oldbob": "bob"} {
		v.Members = append(v.Members, api.Admission{ID: memberID(key), Removed: &api.Removal{Name: name}})
	}
	v.Peers = func() []api.Peer { return peers }
	v.Roles = func(id peer.ID) []string { return roles[id] }

	manifests := map[protocol.CID]*protocol.Manifest{}
	for i, job := range strings.Split(jobs, ",") {
		words := strings.Fields(job)
		st := api.JobStatus{Job: jobID(i), Submitter: memberID(words[0]), Name: words[1], State: protocol.StateRunning}
		m := &protocol.Manifest{Submitter: st.Submitter, Name: st.Name, Record: st.Job}
		for _, trait := range words[2:] {
			switch trait {
			case "ended":
				st.State = protocol.StateCancelled
			case "service":
				st.Service = &api.ServiceStatus{}
			case "heir":
				st.Service = &api.ServiceStatus{}
				m.Service.FormerOwners = []peer.ID{memberID("gone"), memberID("ada")}
			case "cron":
				st.Schedule.Cron = "@daily"
			case "forged":
				m.Submitter = memberID("eve")
			case "script":
				m.Record = ""
			case "partial":
				v.MissingBefore = outage
			case "recent":
				st.Started = new(outage.Add(time.Second))
			case "lost":
				m = nil
			}
		}
		if slices.Contains(words[2:], "removed") {
			v.Removed = append(v.Removed, st)
		} else {
			v.Jobs = append(v.Jobs, st)
		}
		manifests[st.Job] = m
	}
	v.Manifest = func(st api.JobStatus) (*protocol.Manifest, error) {
		if manifests[st.Job] == nil {
			return nil, api.ErrNotFound
		}
		return manifests[st.Job], nil
	}
	return v
}

func TestResolve(t *testing.T) {
	uses := []api.JobUse{api.UseRead, api.UseDepend, api.UseEnd, api.UseLoad, api.UseEnter}
	failures := map[string]error{
		"unknown": api.ErrUnknownJob, "input": api.ErrInput, "untrusted": api.ErrNoAccess, "lost": api.ErrNotFound,
		"partial": api.ErrUnreachable,
	}
	second := jobID(1).String()
	eve := memberID("eve").String()
	// want has a job's index or a failure for each use, or one for all.
	for _, c := range []struct{ about, jobs, text, want string }{
		{"own before newer", "ada x, me x, me x", "x", "1"},
		{"own ended before open", "ada x, me x ended", "x", "1"},
		{"only entering prefers open", "me x ended, me x", "x", "0 0 0 0 1"},
		{"one other member", "ada x, ada x", "x", "0 unknown unknown 0 unknown"},
		{"several other members", "bob x, ada x ended", "x", "input unknown unknown input unknown"},
		{"no such name", "me x", "y", "unknown"},
		{"empty", "me x", "", "input"},

		{"own removed", "ada x, me x removed", "x", "unknown"},
		{"own removed, qualified", "ada x, me x removed", "ada/x", "0"},
		{"own removed, and an older one", "ada x, me x removed, me x", "x", "2"},
		{"own removed, like a member's", "ada x, me ada/x removed", "ada/x", "unknown"},
		{"own removed, like an ID", "me " + tail(second) + " removed, ada x", tail(second), "unknown"},
		{"own removed, like a prefix", "me b removed, ada x", "b", "unknown"},
		{"own removed script", "me x script removed, ada x", "x", "unknown unknown unknown 1 unknown"},
		{"own removed, lost manifest", "me x lost removed, ada x", "x", "unknown"},
		{"own removed of another name", "ada x, me y removed", "x", "0 unknown unknown 0 unknown"},
		{"another's removed", "bob x removed, ada x", "x", "1 unknown unknown 1 unknown"},

		{"partial list, own", "me x partial", "x", "partial"},
		{"partial list, own and newer than the gap", "me x partial recent, me x", "x", "0"},
		{"partial list, own service", "me x service partial", "x", "partial partial partial partial 0"},
		{"partial list, own removed", "me x removed partial", "x", "partial"},
		{"partial list, no such name", "me x partial", "y", "partial"},
		{"partial list, another's", "ada x partial recent", "x", "partial"},
		{"partial list, qualified", "ada x partial", "ada/x", "partial"},
		{"partial list, qualified and newer than the gap", "ada x partial recent", "ada/x", "0"},
		{"partial list, end of an ID", "me x partial, me y", tail(second), "1"},
		{"partial list, short prefix", "me x partial", "b", "partial"},

		{"canceled update", "me x service ended, me x service", "x", "1"},
		{"canceled schedule", "ada x cron ended, ada x cron", "ada/x", "1"},
		{"repeated cancel", "me x service ended, ada x service", "x", "0"},
		{"versions of one member", "ada x service ended, bob x service, ada x service", "x", "input unknown unknown input unknown"},
		{"script after service", "me x ended, me x service", "x", "0 0 0 0 1"},

		{"taken over", "bob x heir, gone x service", "gone/x", "0 0 0 1 0"},
		{"taken over long ago", "bob x service, bob x heir ended, bob x heir", "gone/x", "2 2 2 unknown 2"},
		{"canceled takeover", "bob x heir ended, gone x service", "gone/x", "1"},
		{"an admin's unrelated service", "bob x service, gone x service ended", "gone/x", "1"},
		{"takeover by no admin", "ada x heir, bob x heir forged, gone x service", "gone/x", "2"},
		{"takeover from a current member", "bob x heir, ada x service", "ada/x", "1"},

		{"qualified", "me x, bob x, ada x", "ada/x", "2"},
		{"qualified with self", "ada x, me x", "me/x", "1"},
		{"own name with a slash", "ada x, me ada/x", "ada/x", "1"},
		{"another's name with a slash", "ada ./run.sh", "./run.sh", "0 unknown unknown 0 unknown"},
		{"absolute path", "ada /bin/x", "/bin/x", "0 unknown unknown 0 unknown"},
		{"qualified with a slash", "ada runs/1", "ada/runs/1", "0"},
		{"named after its submitter", "eve ada/x, ada ada/x", "ada/x", "1"},
		{"job poses as a member", "bob ada/x, ada x", "ada/x", "1"},
		{"job poses as an idle member", "bob ada/x", "ada/x", "unknown"},
		{"job poses as an unnamed member", "bob far/x, unnamed x", "far/x", "unknown"},
		{"member poses as a job", "eve x, ada eve/x", "eve/x", "0 0 0 untrusted 0"},
		{"member's ID", "ada " + eve + "/x, eve x", eve + "/x", "1"},
		{"duplicate members", "pc1 x", "pc/x", "input"},
		{"end of a member's ID", "pc1 x, pc2 x", tail(memberID("pc2").String()) + "/x", "1"},
		{"removed member", "eve x, gone x", "gone/x", "1"},
		{"replaced member", "oldbob x, bob x", "bob/x", "1"},

		{"whole ID", "me " + second + ", eve x", second, "1"},
		{"start of an ID", "ada " + second[:20] + ", eve x", second[:20], "1"},
		{"end of an ID", "ada " + tail(second) + ", me x", tail(second), "1"},
		{"shortened ID", "me x, ada x", "…" + tail(second), "1"},
		{"own name like an ID", "me " + tail(second) + ", ada x", tail(second), "0"},
		{"ID like a name", "me x, ada y forged", tail(second), "1 1 1 untrusted 1"},
		{"short prefix", "ada x", "b", "0 0 0 unknown unknown"},
		{"ambiguous prefix", "ada x, me y", "b", "input input input unknown unknown"},
		{"name before short prefix", "me x, ada b", "b", "1 unknown unknown 1 unknown"},

		{"submit only", "eve x", "x", "0 unknown unknown untrusted unknown"},
		{"submit only, qualified", "eve x", "eve/x", "0"},
		{"submit only and newer", "eve x, nas x", "x", "input unknown unknown 1 unknown"},
		{"removed submitter", "gone x", "x", "0 unknown unknown untrusted unknown"},
		{"unknown submitter", "stranger x", "x", "0 unknown unknown untrusted unknown"},
		{"forged entry", "me x forged, me x", "x", "0 0 0 1 1"},
		{"newer script", "me x script, ada x", "x", "0 0 0 1 0"},
		{"only a script", "me x script", "x", "0 0 0 input 0"},
		{"lost manifest", "me x lost, ada x", "x", "0 0 0 lost lost"},
	} {
		wants := strings.Fields(c.want)
		if len(wants) == 1 {
			wants = slices.Repeat(wants, len(uses))
		}
		for i, use := range uses {
			var wantJob protocol.CID
			wantErr := failures[wants[i]]
			if wantErr == nil {
				wantJob = jobID(int(wants[i][0] - '0'))
			}
			got, err := Resolve(viewOf(c.jobs), c.text, use)
			if got.Job != wantJob || !errors.Is(err, wantErr) {
				t.Errorf("%s, use %q: got %+v, %v; want %s", c.about, use, got, err, wants[i])
			}
		}
	}
}

func TestMessages(t *testing.T) {
	for _, c := range []struct {
		jobs string
		use  api.JobUse
		want string
	}{
		{"me x", api.UseRead, ""},
		{"me x, me x", api.UseLoad, ""},
		{"me x, ada x", api.UseRead, `2 jobs are named "x"; using the newest, ID`},
		{"ada x, me x", api.UseRead, `2 jobs are named "x"; using your newest, ID; "ada/x" is newer`},
		{"me x cron ended, me x cron", api.UseEnd, `2 jobs are named "x"; using the newest that has not ended, ID`},
		{"ada x", api.UseRead, `you have no job named "x"; using ID, which ada submitted`},
		{"ada x, ada x", api.UseLoad, `you have no job named "x"; using ID, which ada submitted`},
		{"ada x", api.UseEnd, `you have no job named "x"; for another member's job, use ada/x`},
		{"ada x, bob x", api.UseDepend, `you have no job named "x"; for another member's job, use ada/x or bob/x`},
		{"ada x, pc1 x", api.UseRead, `2 other members have a job named "x"; name one as MEMBER/NAME: ada/x or ` + memberID("pc1").String() + `/x`},
		{"ada x, me x removed", api.UseEnd, `your job named "x" was removed; for another member's job, use ada/x`},
		{"me x removed", api.UseRead, `your job named "x" was removed`},
		{"me x", "lode", `the use of a job must be depend, end, load, enter or empty, not "lode"`},
	} {
		found, err := Resolve(viewOf(c.jobs), "x", c.use)
		got := found.Note
		if err != nil {
			got = err.Error()
		}
		if want := strings.Replace(c.want, " ID", " "+found.Job.String(), 1); got != want {
			t.Errorf("%s, use %q: got %q, want %q", c.jobs, c.use, got, want)
		}
	}
}

func TestMisspelledMemberIsNamed(t *testing.T) {
	_, err := Resolve(viewOf("ada x"), "adda/x", api.UseRead)
	if want := `no member is named "adda"`; err == nil || !strings.HasSuffix(err.Error(), want) {
		t.Errorf("got %v, want it to end with %q", err, want)
	}
}

func TestBareNameOfAnotherMemberIsAmbiguous(t *testing.T) {
	v := viewOf("ada x, me y, ada ada/z")
	for text, want := range map[string]bool{"x": true, "y": false, "ada/x": false, "ada/z": false, jobID(0).String(): false} {
		if got, err := Resolve(v, text, api.UseLoad); err != nil || got.Ambiguous != want {
			t.Errorf("%s: got %+v, %v", text, got, err)
		}
	}
}

// In these cases, me and the removed node "gone" belong to the person "mel", and pc1 and pc2 to the person "eve".
// If nas has the newest job, it has taken the name "gone".
func TestNamesFollowThePerson(t *testing.T) {
	persons := map[peer.ID]string{memberID("me"): "mel", memberID("gone"): "mel", memberID("pc1"): "eve", memberID("pc2"): "eve"}
	for _, c := range []struct {
		about, jobs, text string
		use               api.JobUse
		want              int // an index, or -1 for an error
	}{
		{"a removed machine's job is one's own", "ada x, gone x", "x", api.UseEnter, 1},
		{"and can be loaded", "ada x, gone x", "x", api.UseLoad, 1},
		{"the newest of all machines", "gone x, me x", "x", api.UseEnd, 0},
		{"removed on another machine", "ada x, gone x removed", "x", api.UseEnd, -1},
		{"two machines are one member", "pc1 x, pc2 x", "x", api.UseRead, 0},
		{"a person before a node of that name", "eve x, pc2 x", "eve/x", api.UseEnter, 1},
		{"a person without that job", "eve x", "eve/x", api.UseEnter, -1},
		{"a node stands for its person", "pc2 x", "pc/x", api.UseEnter, 0},
		{"so does a removed one", "me x service, gone x service ended", "gone/x", api.UseEnter, 0},
		{"an admin's takeover does not displace a person", "bob x heir, me x service", "gone/x", api.UseEnter, 1},
		{"a replacement without that job", "oldbob x service", "bob/x", api.UseEnter, 0},
		{"a namesake cannot take over from a person", "nas x service, gone x service", "gone/x", api.UseEnter, 1},
		{"until the job has ended", "nas x service, gone x service ended", "gone/x", api.UseEnter, 0},
	} {
		v := viewOf(c.jobs)
		for i, m := range v.Members {
			v.Members[i].Person = persons[m.ID]
		}
		if strings.HasPrefix(c.jobs, "nas ") {
			v.Peers = func() []api.Peer { return []api.Peer{{ID: memberID("nas"), Name: "gone"}} }
		}
		found, err := Resolve(v, c.text, c.use)
		if c.want < 0 && err == nil || c.want >= 0 && found.Job != jobID(c.want) {
			t.Errorf("%s: got %+v, %v; want job %d", c.about, found, err, c.want)
		}
		if found.Person != persons[found.Submitter] {
			t.Errorf("%s: the person is %q", c.about, found.Person)
		}
	}
}
