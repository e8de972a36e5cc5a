// Package car reads and writes CAR files (https://ipld.io/specs/transport/car/), which carry
// blocks between the mesh and IPFS tools.
//
// A CARv1 file is a dag-cbor header, {"roots": [links], "version": 1}, followed by sections that
// each hold a CID and a block. The header and each section are prefixed by their length as a
// varint. A CARv2 file is a fixed header, a CARv1 file and an index.
//
// The reader of go-car 2.17 reports a clean end for a file that is cut right after the length of a section, and for a
// CARv2 file that is cut between two sections. An import would then succeed without the remaining blocks.
//
// The package has no shared state and starts no goroutines.
package car
