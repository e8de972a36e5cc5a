package shellcmd

import "unicode/utf8"

// CBOR strings must be UTF-8, but commands and file names are arbitrary bytes. If any string of a
// command is not valid UTF-8, all of them are sent as if they were Latin-1, and a flag records
// that.

// wide encodes each byte as the code point with the same number.
func wide(s string) string {
	runes := make([]rune, len(s))
	for i := range len(s) {
		runes[i] = rune(s[i])
	}
	return string(runes)
}

// narrow reverses wide.
func narrow(s string) string {
	b := make([]byte, 0, len(s))
	for _, r := range s {
		b = append(b, byte(r))
	}
	return string(b)
}

// widened returns the wire form of e.
func (e *Command) widened() *Command {
	plain := utf8.ValidString(e.Command) && (!e.Nested() || utf8.ValidString(e.Dir))
	for _, f := range e.Files {
		plain = plain && utf8.ValidString(f.Name)
	}
	for _, name := range e.Returns {
		plain = plain && utf8.ValidString(name)
	}
	if plain {
		return e
	}
	out := e.renamed(wide)
	out.Wide = true
	return out
}

// narrowed reverses widened.
func (e *Command) narrowed() *Command {
	if !e.Wide {
		return e
	}
	out := e.renamed(narrow)
	out.Wide = false
	return out
}

func (e *Command) renamed(as func(string) string) *Command {
	out := *e
	out.Command = as(e.Command)
	out.Files, out.Returns = nil, nil
	if e.Nested() {
		out.Dir = as(e.Dir)
	}
	for _, f := range e.Files {
		f.Name = as(f.Name)
		out.Files = append(out.Files, f)
	}
	for _, name := range e.Returns {
		out.Returns = append(out.Returns, as(name))
	}
	return &out
}

// widened returns the wire form of f.
func (f File) widened() File {
	if !utf8.ValidString(f.Name) || !utf8.ValidString(f.Link) {
		f.Name = wide(f.Name)
		f.Link = wide(f.Link)
		f.Wide = true
	}
	if f.Removed {
		f.Name, f.RemovedName = removalName, f.Name
	}
	return f
}

// narrowed reverses widened.
func (f File) narrowed() File {
	if f.RemovedName != "" {
		f.Name, f.RemovedName = f.RemovedName, ""
		f.Removed = true
	}
	if f.Wide {
		f.Name = narrow(f.Name)
		f.Link = narrow(f.Link)
		f.Wide = false
	}
	return f
}
