package protocol

import "fmt"

// A region is a gossip group: a set of nodes that probe each other and coordinate each other's
// jobs. The regions of a mesh know only that the others exist.
const (
	// DefaultRegion is the region of a node that has none configured.
	DefaultRegion = "default"
	// MaxRegion limits the length of a region's name.
	MaxRegion = 32
	// MaxRegionMembers limits the members of one region. Beyond it, failure detection and full
	// connectivity cost each node too much.
	MaxRegionMembers = 256
	// MaxRegions limits the regions that a node knows.
	MaxRegions = 64
)

// CheckRegion returns an error unless name consists of 1 to 32 letters, digits, '-', '_' and '.'.
func CheckRegion(name string) error {
	if name == "" || len(name) > MaxRegion {
		return fmt.Errorf("a region name must have 1 to %d characters, not %d", MaxRegion, len(name))
	}
	for _, r := range name {
		switch {
		case 'a' <= r && r <= 'z', 'A' <= r && r <= 'Z':
		case '0' <= r && r <= '9':
		case r == '-', r == '_', r == '.':
		default:
			return fmt.Errorf("a region name may contain only letters, digits and - _ ., not %q", r)
		}
	}
	return nil
}
