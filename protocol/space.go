package protocol

// SpaceClass ranks the claims on a node's store. A node treats a class that it does not know as
// SpaceCopy.
type SpaceClass uint8

// The classes of space. The zero value is that of earlier releases, which know no others.
const (
	// SpaceWrite is the class of running tasks and of writes that a user waits for.
	SpaceWrite SpaceClass = iota
	// SpaceLast is the class of data that no storing node has yet. It alone outranks SpaceWrite.
	SpaceLast
	// SpaceCopy is the class of further copies of files and results. They leave the reserve free.
	SpaceCopy
	// SpaceStandby is like SpaceCopy for the data of a running job, which gives such copies up if it
	// runs out of space.
	SpaceStandby
	// SpaceCache is like SpaceCopy for blocks that nothing keeps. They are evicted for any other class.
	SpaceCache
)

// Background reports whether the class must leave the reserve free.
func (c SpaceClass) Background() bool { return c >= SpaceCopy }
