package shelltext

import (
	"path"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// startDir begins an expanded word that is relative to where the script starts, wherever it is used.
const startDir = "\x00"

// expand returns the text of a word as far as it is known.
func (f *pathFinder) expand(word *syntax.Word) string {
	if word == nil {
		return ""
	}
	return f.expandParts(word.Parts)
}

func (f *pathFinder) expandParts(parts []syntax.WordPart) string {
	var text strings.Builder
	for _, part := range parts {
		switch part := part.(type) {
		case *syntax.Lit:
			text.WriteString(strings.ReplaceAll(part.Value, `\ `, " "))
		case *syntax.SglQuoted:
			text.WriteString(part.Value)
		case *syntax.DblQuoted:
			text.WriteString(f.expandParts(part.Parts))
		case *syntax.ParamExp:
			text.WriteString(f.parameter(part))
		default:
			text.WriteString(unknown)
		}
	}
	if text.Len() > maxValue {
		return unknown
	}
	return text.String()
}

// parameter expands $NAME and ${NAME:-DEFAULT}.
func (f *pathFinder) parameter(p *syntax.ParamExp) string {
	takesPart := p.Index != nil || p.Slice != nil || p.Repl != nil
	computes := p.Length || p.Excl || takesPart
	if p.Param == nil || computes {
		return unknown
	}
	value, known := f.variable(p.Param.Value)
	hasDefault := p.Exp != nil && (p.Exp.Op == syntax.DefaultUnsetOrNull || p.Exp.Op == syntax.DefaultUnset)
	switch {
	case hasDefault && !known:
		return f.expand(p.Exp.Word)
	case !known || p.Exp != nil && !hasDefault:
		return unknown
	}
	return value
}

func (f *pathFinder) variable(name string) (value string, known bool) {
	if value, known = f.variables[name]; known {
		return value, true
	}
	switch name {
	case "HOME":
		return "~", true
	case "SLURM_SUBMIT_DIR":
		return startDir, true
	case "PWD":
		if f.dir == unknown || path.IsAbs(f.dir) || f.dir[0] == '~' {
			return f.dir, true
		}
		return startDir + "/" + f.dir, true
	}
	return f.Lookup(name)
}
