// Package ops holds the operations that every node can run without a program:
// steps between stages, by name, with arguments in JSON.
//
// Enter it through [Check], before a job is accepted, and [Run], for one task.
// [Names] lists them. An operation reads streams and writes one; it knows nothing
// of jobs, networks or stores. Equal input, arguments and seed give equal bytes on
// every machine, so that results can be compared.
//
// Records are framed as package record says. Where an operation takes a format it
// is "lines", which is the default, or "pairs"; others say below which they read
// and write. Sorted input is sorted by key, then by order, as a shuffle gives it.
// Fields that are not named here are refused. The operations and their arguments:
//
// As they come:
//
//   - cat {}: all streams, one behind the other, unchanged.
//   - head {n, format}: the first n records. It does not read on.
//   - count {format}: the number of records, as one line.
//   - number {from}: lines with their number in the whole stage before them, and
//     a TAB, counting from from (0). Beside has what count gave: a line for each
//     task, in their order.
//   - sample {fraction, seed, format}: each record with the probability fraction,
//     from 0 to 1; seed is a number that makes another choice.
//
// Sorting:
//
//   - keys {options, partition, bare}: lines to pairs. The key is that of package
//     sortkey, of the options of sort(1), a list as on its command line; the value
//     is the whole line. With partition, the key is that of the first so many -k
//     options alone, and the rest is the order within it: records are partitioned
//     and grouped by one part and sorted by both. bare leaves out of the value what
//     stands at the end of the key anyway, which halves most of what is sorted.
//   - fixed {size, offset, length}: binary records of size bytes to pairs, whose
//     key is length bytes at offset, and whose value is the whole record.
//   - hadoop {separator, fields, between, within, partition, sort, partitions}:
//     lines to pairs, dealt out and sorted as Hadoop Streaming does. The key of a line
//     is its first fields (1) by the separator (a TAB); partition are the -k options of
//     its KeyFieldBasedPartitioner, sort those of its KeyFieldBasedComparator, both by
//     the fields of that key that within (a TAB) separates; without them the whole
//     key counts, as bytes. All records of one of the partitions have the same key, so
//     that a shuffle by hash sorts each as a whole; their values are lines again, of
//     key, between (a TAB) and value.
//   - joinkeys {field, separator}: lines to pairs. The key is a field, counted from 1,
//     and the value the others with a separator before each, as join(1) finds and writes
//     them: separator is one byte, or blanks.
//   - values {raw, bare}: pairs to their values, each as a line, or raw. bare
//     where keys was.
//   - pick {max, format}: at most max keys, each as likely, in order; the value is
//     how many records each stands for. A key longer than 1 KiB is cut, which
//     still divides what is less from what is not.
//   - splitters {partitions, format}: of all that pick gave, in any order, the
//     partitions-1 keys that divide the records evenly, in order, as pairs without
//     values; see [ReadSplitters].
//
// Of sorted records:
//
//   - distinct {format}: the first record of each key.
//   - sum {}: converts lines of a key and a decimal number to one line per key. Sums are exact.
//   - total {}: adds up lines that each hold one number, in any order. It writes nothing for
//     empty input.
//   - group {separator, lossy}: lines to one line for each key: a JSON array of
//     its values, or the values with the separator between.
//   - join {how, absent, rows}: the lines of several streams with equal keys: the key
//     and the values with TABs between, for each combination, in the order of the
//     first stream, then of the next. how is inner (the default), or for two streams
//     also left, right or outer, with the text absent on the side that lacks the
//     key. With rows the streams are what joinkeys gives, and the result has the form
//     of join(1), or the one that only, empty, form, fields and separator ask for.
//
// By a table:
//
//   - lookup {how, absent}: lines joined with Beside, which is held in memory and
//     needs no order. how is inner (the default) or left.
//   - joinlookup {beside, unpaired}: the same for what joinkeys gives, into rows as join
//     writes them. beside is which of the two files Beside is, 1 or 2; with unpaired, lines
//     of the other that have no partner give rows too.
//
// Of other formats, where a value that is not UTF-8 is an error, or with lossy is
// written with U+FFFD:
//
//   - csv {header, columns, comma, to, escape, lossy, skip, trim, ragged}: converts CSV rows to
//     JSON objects (to: "json", the default) or to "tsv". The job file reference describes the
//     arguments. As the first step of a stage that reads inputs, it parses each file by its own
//     header and separator. With header: true, a stage of several tasks needs the first lines of
//     its input in Beside, unless it reads files and columns is given. A split must not begin
//     inside a quoted field.
//   - json {fields, absent, escape}: lines of JSON objects to lines of fields with
//     TABs between, the key first. A name with points leads into objects unless a
//     field has all of it as its name. What is missing or null is the text absent;
//     objects and arrays are JSON.
//
// In "tsv" and json, a TAB or newline in a field is an error, or with escape is
// written as \t, \n, \r and \\, as PostgreSQL's COPY does.
//
// Sketches, which say about keys in little memory and merge in any order:
//
//   - sketch {kind, format, ...}: the sketch of the keys, as one pair: the kind, and
//     its bytes. kind is hll {precision}: how many distinct keys there are; bloom
//     {capacity, rate}: which keys there are; or countmin {width, depth}: how often a
//     key occurs.
//   - sketch-merge {}: pairs of sketches, all of one kind and size, to one.
//   - sketch-estimate {keys}: of the sketches merged, as text: the number of
//     distinct keys of hll and bloom; for each of keys a line with true or false
//     (bloom), or how often it occurs (countmin).
//   - sketch-filter {format}: the records whose keys may be in the Bloom filter
//     that Beside has.
//
// Nothing here starts a goroutine. All functions may be called from any goroutine;
// the streams of a Task belong to the one that runs it. Every read and write looks
// whether the context has ended; a read that waits must end with the context on
// its own.
package ops
