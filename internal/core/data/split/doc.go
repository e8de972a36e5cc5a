// Package split cuts a job's inputs into the splits that its tasks read, and reads them.
//
// Planning stores a protocol.SplitTable, and is deterministic. Reading turns a split's byte ranges
// into whole records: it finds line boundaries, decompresses files and normalizes text.
//
// A Splits is safe for concurrent use. A reader is not.
package split
