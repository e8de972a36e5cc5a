// Package car reads and writes CAR files (https://ipld.io/specs/transport/car/), which carry
// blocks between the mesh and IPFS tools.
//
// A CARv1 file is a dag-cbor header, {"roots": [links], "version": 1}, followed by sections that
// each hold a CID and a block. The header and each section are prefixed by their length as a
// varint. A CARv2 file is a fixed header, a CARv1 file and an index.
//
// The package has no shared state and starts no goroutines.
package car
