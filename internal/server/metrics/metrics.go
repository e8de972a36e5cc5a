// Package metrics writes a node's metrics in the Prometheus text format. Names follow the
// Prometheus conventions: they end in a unit, and counters end in _total.
//
// The package has no state, and its functions are safe for concurrent use.
package metrics

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"google.golang.org/protobuf/proto"

	"github.com/meshnode/meshnode/api"
)

// ContentType is the media type of the output.
const ContentType = string(expfmt.FmtText)

// These label values have a series even at zero. Otherwise a rule such as increase(...) > 0 would miss the first event.
var (
	memberStates = []api.PeerState{api.Alive, api.Suspect, api.Dead, api.Left, api.Away, api.Older}
	refusals     = []api.Refusal{
		api.RefusedMalformed, api.RefusedBounds, api.RefusedFlood, api.RefusedStranger, api.RefusedSignature,
		api.RefusedSigner, api.RefusedTask, api.RefusedJob, api.RefusedFinal, api.RefusedCancel,
		api.RefusedSubmitter, api.RefusedExpired, api.RefusedFull, api.RefusedReplay, api.RefusedIgnored,
	}
)

// Snapshot is the node state that the metrics are derived from.
type Snapshot struct {
	Status api.Status
	Peers  []api.Peer       // as seen by the node
	Short  *api.Short       // nil if the node does not report it
	Events *api.EventCounts // likewise
}

// Write writes a node's metrics for a Prometheus server that scrapes the node directly.
func Write(w io.Writer, s Snapshot) error { return write(w, s.families()) }

// WriteTextfile writes a node's metrics for the textfile collector of node_exporter. The standard
// process metrics get a label, because node_exporter exports its own under the same names and
// rejects duplicate series.
func WriteTextfile(w io.Writer, s Snapshot) error {
	return write(w, s.families("process", "meshnode"))
}

// Own returns the node's metrics without those of its process, which a program that embeds a node has already.
func (s Snapshot) Own() []*dto.MetricFamily {
	return slices.DeleteFunc(s.families(), func(f *dto.MetricFamily) bool { return strings.HasPrefix(f.GetName(), "process_") })
}

func write(w io.Writer, families []*dto.MetricFamily) error {
	for _, f := range families {
		if len(f.Metric) == 0 {
			continue
		}
		if _, err := expfmt.MetricFamilyToText(w, f); err != nil {
			return fmt.Errorf("writing metrics: %w", err)
		}
	}
	return nil
}

// families returns all metrics. The standard process metrics get the given labels.
func (s Snapshot) families(processLabels ...string) []*dto.MetricFamily {
	st := s.Status
	members := zeros(memberStates)
	for _, p := range s.Peers {
		members[string(p.State)]++
	}
	refused := zeros(refusals)
	maps.Copy(refused, st.Refused)
	full := 0.0
	if st.Full != "" {
		full = 1
	}
	out := []*dto.MetricFamily{
		gauge("meshnode_info", "Identity and version of this node; always 1.", newSample(1,
			"id", st.ID.String(), "name", st.Name, "mesh", st.Mesh, "region", st.Region, "version", st.Version)),
		gauge("meshnode_members", "Members of this node's region by state, including this node.", samplesOf("state", members)...),
		gauge("meshnode_task_slots", "Number of tasks that this node can run concurrently.", newSample(float64(st.Slots))),
		gauge("meshnode_tasks_running", "Tasks running on this node.", newSample(float64(st.Running))),
		gauge("meshnode_tasks_queued", "Tasks queued on this node.", newSample(float64(st.Queued))),
		gauge("meshnode_store_blocks", "Blocks stored on this node.", newSample(float64(st.Blocks))),
		gauge("meshnode_store_bytes", "Total size of the blocks stored on this node.", newSample(float64(st.Bytes))),
		gauge("meshnode_disk_full", "1 if the node's disk is full, otherwise 0.", newSample(full)),
		gauge("meshnode_health_score", "Local health score of the failure detector, from 0 (healthy) to 7.", newSample(float64(st.Health))),
		gauge("meshnode_clock_offset_seconds", "How far the mesh's time is ahead of this node's clock.", newSample(st.ClockOffset)),
		// The help text must equal node_exporter's, which rejects a metric that has two.
		gauge("process_resident_memory_bytes", "Resident memory size in bytes.", newSample(float64(st.RSSBytes), processLabels...)),
		counter("meshnode_messages_sent_total", "Messages and RPCs sent to other members.", samplesOf("kind", st.Sent)...),
		counter("meshnode_messages_received_total", "Messages and RPCs received from other members.", samplesOf("kind", st.Received)...),
		counter("meshnode_refused_total", "Messages and RPCs from other members that this node rejected.", samplesOf("cause", refused)...),
		counter("meshnode_stream_bytes_total", "Bytes transferred on streams, by protocol and direction.", streams(st.Traffic)...),
	}
	for _, p := range s.Peers {
		if p.Self {
			out = append(out, gauge("meshnode_disk_free_bytes", "Free space available to this node's store.", newSample(float64(p.FreeDisk))))
		}
	}
	if e := s.Events; e != nil {
		out = append(out,
			counter("meshnode_events_total", "Events in the region that this node has recorded.", samplesOf("kind", e.Kinds)...),
			gauge("meshnode_events_pending", "Events that the on-event command has yet to accept.", newSample(float64(e.Pending))),
			counter("meshnode_events_undelivered_total", "Events that the on-event command never accepted.", newSample(float64(e.Undelivered))))
	}
	if s.Short != nil {
		out = append(out, gauge("meshnode_too_few_copies", "Files, folders and job results in the region that have fewer copies than requested.",
			newSample(float64(s.Short.Roots), "what", "files"), newSample(float64(s.Short.Results), "what", "results"),
			newSample(float64(s.Short.Segments), "what", "segments")))
	}
	return out
}

// sample is a value and its labels.
type sample struct {
	value  float64
	labels []*dto.LabelPair
}

// newSample returns a sample. The labels are alternating names and values.
func newSample(value float64, labels ...string) sample {
	s := sample{value: value}
	for pair := range slices.Chunk(labels, 2) {
		s.labels = append(s.labels, &dto.LabelPair{Name: proto.String(pair[0]), Value: proto.String(pair[1])})
	}
	return s
}

// zeros returns a count of zero for each value of a label.
func zeros[T ~string](values []T) map[string]int64 {
	counts := map[string]int64{}
	for _, value := range values {
		counts[string(value)] = 0
	}
	return counts
}

// samplesOf returns one sample per map entry, with the key as the value of label.
func samplesOf(label string, values map[string]int64) []sample {
	var out []sample
	for _, k := range slices.Sorted(maps.Keys(values)) {
		out = append(out, newSample(float64(values[k]), label, k))
	}
	return out
}

func streams(all map[string]api.Traffic) []sample {
	var out []sample
	for _, name := range slices.Sorted(maps.Keys(all)) {
		out = append(out,
			newSample(float64(all[name].ReceivedBytes), "protocol", name, "direction", "received"),
			newSample(float64(all[name].SentBytes), "protocol", name, "direction", "sent"))
	}
	return out
}

func gauge(name, help string, samples ...sample) *dto.MetricFamily {
	f := &dto.MetricFamily{Name: proto.String(name), Help: proto.String(help), Type: dto.MetricType_GAUGE.Enum()}
	for _, s := range samples {
		f.Metric = append(f.Metric, &dto.Metric{Label: s.labels, Gauge: &dto.Gauge{Value: proto.Float64(s.value)}})
	}
	return f
}

func counter(name, help string, samples ...sample) *dto.MetricFamily {
	f := &dto.MetricFamily{Name: proto.String(name), Help: proto.String(help), Type: dto.MetricType_COUNTER.Enum()}
	for _, s := range samples {
		f.Metric = append(f.Metric, &dto.Metric{Label: s.labels, Counter: &dto.Counter{Value: proto.Float64(s.value)}})
	}
	return f
}
