package protocol

import (
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"
	libp2p "github.com/libp2p/go-libp2p/core/protocol"
)

// Feature is something that only the nodes of some releases can do. Its number is never sent or stored.
type Feature int

// The features, the oldest first.
const (
	FeatureEarlyJobs   Feature = iota // Manifest.Early
	FeatureSegments                   // SegmentLease
	FeatureSpace                      // SpaceClass, and collections at any time
	FeatureDialBack                   // requests to dial the caller back
	FeatureRoutes                     // the search for a relay
	FeatureLastingLoad                // load reports that do not expire
	FeatureAccess                     // questions about running scripts, even if its owner allows no access
	FeatureCoordinated                // ManifestCoordinated
	FeatureMarks                      // portable nodes
	FeatureResident
	FeatureFileSets
	FeatureEnvironments
	FeaturePlaces
	FeatureSealedEnv
	FeatureSchedules
	FeatureCheckpoints
	FeaturePreemption

	FeatureOverrides
	FeatureAttempts  // delays, blame and reports of crashes
	FeatureJobKeys   // Secrets.Follows
	FeatureAllLabels // HeldAnswer.AllLabels
	FeatureCalls     // also ManifestDelayed
	FeatureRestarts  // it keeps the claims of a node that has announced its restart
	FeaturePeople    // it lets a node act for its owner's other nodes

	FeatureSmallJobs // CommitSmallCall and Ack.Root
	FeatureBacklog   // Ping.Vouches, CompareJobsCall and HandJobsCall
	FeatureSharedEnv // Secrets.Shared
	FeatureBackoff   // ManifestBackoff and Failure.NotBefore
	FeatureItemCalls // Manifest.CallsEachItem
	FeatureKeptHours // it keeps copies of other nodes' usage
)

// features gives each feature its level. A node of levelLabeled states no level, so each of its features has a
// label or a libp2p protocol of its own. A later feature has only a level.
//
// Every member has at least levelLabeled. A node must still announce those features, because the releases ae114bf3
// and f4779dd9 look for them.
//
// The code asks for such a feature only if a supported node can lack its sign. For example, a lite node does
// not list AccessProtocol, and a node that relays nothing does not list RouteProtocol. A node's protocols are
// also unknown until it has connected.
var features = [...]struct {
	level    Level
	label    string
	protocol libp2p.ID
}{
	FeatureEarlyJobs:    {level: levelLabeled, protocol: EarlyProtocol},
	FeatureSegments:     {level: levelLabeled, protocol: SegmentProtocol},
	FeatureSpace:        {level: levelLabeled, protocol: SpaceProtocol},
	FeatureDialBack:     {level: levelLabeled, protocol: ReachProtocol},
	FeatureRoutes:       {level: levelLabeled, protocol: RouteProtocol},
	FeatureLastingLoad:  {level: levelLabeled, protocol: LastingLoadProtocol},
	FeatureAccess:       {level: levelLabeled, protocol: AccessProtocol},
	FeatureCoordinated:  {level: levelLabeled, protocol: CoordinatedProtocol},
	FeatureMarks:        {level: levelLabeled, protocol: MarkProtocol},
	FeatureResident:     {level: levelLabeled, label: LabelResident},
	FeatureFileSets:     {level: levelLabeled, label: LabelFileSets},
	FeatureEnvironments: {level: levelLabeled, label: LabelEnvironments},
	FeaturePlaces:       {level: levelLabeled, label: LabelPlaces},
	FeatureSealedEnv:    {level: levelLabeled, label: LabelSealedEnv},
	FeatureSchedules:    {level: levelLabeled, label: LabelSchedules},
	FeatureCheckpoints:  {level: levelLabeled, label: LabelCheckpoints},
	FeaturePreemption:   {level: levelLabeled, label: LabelPreemption},

	FeatureOverrides: {level: LevelOverrides},
	FeatureAttempts:  {level: LevelAttempts},
	FeatureJobKeys:   {level: 2},
	FeatureAllLabels: {level: 2},
	FeatureCalls:     {level: LevelCalls},
	FeatureRestarts:  {level: 2},
	FeaturePeople:    {level: 2},

	FeatureSmallJobs: {level: LevelSmallJobs},
	FeatureBacklog:   {level: LevelSmallJobs},
	FeatureSharedEnv: {level: LevelSmallJobs},
	FeatureBackoff:   {level: LevelSmallJobs},
	FeatureItemCalls: {level: LevelSmallJobs},
	FeatureKeptHours: {level: LevelSmallJobs},
}

// Label returns the label that a job requires in order to run only on nodes with the feature. It is empty if
// the feature has a Protocol instead.
func (f Feature) Label() string {
	if level := features[f].level; level > levelLabeled {
		return level.Label()
	}
	return features[f].label
}

// Protocol returns the libp2p protocol that a node lists in order to announce the feature, or "".
func (f Feature) Protocol() libp2p.ID { return features[f].protocol }

// ProtocolBook knows which protocols peers have listed, as libp2p's peerstore does.
type ProtocolBook interface {
	SupportsProtocols(peer.ID, ...libp2p.ID) ([]libp2p.ID, error)
}

// Announced is what a node is known to have said about its release.
type Announced struct {
	labels []string
	book   ProtocolBook
	node   peer.ID
}

// ByLabels returns what a node has announced in its labels. That covers the features that have a Label.
func ByLabels(labels []string) Announced { return Announced{labels: labels} }

// ByProtocols returns what a node has announced when it connected. That covers the features that have a Protocol.
func ByProtocols(book ProtocolBook, node peer.ID) Announced { return Announced{book: book, node: node} }

// Has reports whether the node is known to have a feature.
func (a Announced) Has(f Feature) bool {
	if f.Protocol() == "" {
		return slices.Contains(a.labels, f.Label())
	}
	if a.book == nil {
		return false
	}
	listed, err := a.book.SupportsProtocols(a.node, f.Protocol())
	return err == nil && len(listed) > 0
}
