package yamlfile

import (
	"errors"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
)

// A parser runs the YAML library on a file. The library refuses some text that has only one
// meaning, such as the dash in [wget, -O, -, URL]. The parser then repairs that position and
// retries. Most repairs mask a character: a private-use character replaces it during parsing.
type parser struct {
	doc     *Document
	lenient bool
	lines   [][]rune // the text, with masks and repairs

	masks    map[rune]rune // by original character
	original map[rune]rune // by mask
	taken    map[rune]bool // characters that cannot serve as masks
}

// maxReparsedBytes bounds the total work of all retries.
const maxReparsedBytes = 4 << 20

// parse reads the single YAML document in data. An empty file is an empty mapping.
func (f Format) parse(file string, data []byte) (*Document, error) {
	doc, mode, limit := &Document{File: file, typed: data}, f.Mode, f.limits()
	if len(data) > limit.bytes {
		return nil, doc.problem(1, 1, "the file has %d bytes, and the limit is %s",
			len(data), human.FormatBytes(int64(limit.statedBytes)))
	}
	if mode == Legacy {
		data = human.Text(data)
	}
	text := strings.ReplaceAll(string(human.YAML(data)), "\r\n", "\n")
	if err := doc.checkLength(text, limit); err != nil {
		return nil, err
	}
	if mode != Strict {
		text = strings.ReplaceAll(text, "\r", "\n")
	}
	doc.lines = strings.Split(text, "\n")
	p := newParser(doc, text, mode != Strict)
	if err := p.maskSpecial(); err != nil {
		return nil, err
	}
	root, err := p.load()
	for spent := 0; spent < maxReparsedBytes && p.repair(root, err); spent += len(text) {
		root, err = p.load()
	}
	for i, line := range p.lines {
		doc.lines[i] = p.unmask(string(line))
	}
	if err != nil {
		return nil, doc.blameConflict(p.explain(err))
	}
	doc.root = &node{kind: mapping, line: 1, col: 1}
	if root != nil {
		doc.root, err = newBuilder(p, f, root).build(root, 0)
	}
	return doc, doc.blameConflict(err)
}

// blameConflict replaces an error with the file's merge conflict, if it has one. The markers cause
// errors on other lines, which are correct.
func (doc *Document) blameConflict(err error) error {
	if err == nil {
		return nil
	}
	if line, message := human.Conflict(strings.Join(doc.lines, "\n")); line > 0 {
		return doc.problem(line, 1, "%s", message)
	}
	return err
}

// checkLength rejects text that has too many lines or bytes. This bounds the memory that parsing
// needs.
func (doc *Document) checkLength(text string, limit limits) error {
	lines, content := 0, 0
	for line := range strings.Lines(text) {
		if lines++; !strings.HasPrefix(strings.TrimSpace(line), "#") {
			content += len(line)
		}
	}
	switch {
	case lines > limit.lines:
		return doc.problem(1, 1, "the file has %d lines, and the limit is %d", lines, limit.lines)
	case content > limit.contentBytes:
		return doc.problem(1, 1, "the file exceeds the limit of %s", human.FormatBytes(int64(limit.statedBytes)))
	}
	return nil
}

var longEscape = regexp.MustCompile(`\\U([0-9a-fA-F]{8})`)

func newParser(doc *Document, text string, lenient bool) *parser {
	p := &parser{
		doc: doc, lenient: lenient,
		masks: map[rune]rune{}, original: map[rune]rune{}, taken: map[rune]bool{},
	}
	for _, line := range doc.lines {
		p.lines = append(p.lines, []rune(line))
	}
	for _, r := range text {
		if r > 0xffff {
			p.taken[r] = true
		}
	}
	for _, m := range longEscape.FindAllStringSubmatch(text, -1) {
		p.taken[hexRune(m[1])] = true
	}
	return p
}

// hexRune converts hexadecimal digits to a character.
func hexRune(digits string) rune {
	r, err := strconv.ParseInt(digits, 16, 32)
	if err != nil {
		return utf8.RuneError
	}
	return rune(r)
}

func (p *parser) mask(r rune) rune {
	for m := rune(0x10fffd); p.masks[r] == 0; m-- {
		if !p.taken[m] {
			p.masks[r], p.original[m], p.taken[m] = m, r, true
		}
	}
	return p.masks[r]
}

func (p *parser) unmask(s string) string {
	return strings.Map(func(r rune) rune {
		if original, ok := p.original[r]; ok {
			return original
		}
		return r
	}, s)
}

// maskSpecial substitutes placeholders for the characters that the YAML library rejects or treats
// as line breaks. Invalid UTF-8 is not an error here, because it is harmless in a comment. The
// builder later rejects it in keys and values.
func (p *parser) maskSpecial() error {
	for i, line := range p.lines {
		for j, r := range line {
			control := r != '\t' && unicode.IsControl(r)
			if control && !p.lenient {
				return p.doc.problem(i+1, j+1, "found a character that is not text (%U)", r)
			}
			if control || r > unicode.MaxASCII && strings.ContainsRune("\u2028\u2029\ufeff\ufffd\ufffe\uffff", r) {
				line[j] = p.mask(r)
			}
		}
	}
	return nil
}

// load returns the root of the first document that is not empty, or nil.
func (p *parser) load() (root *yaml.Node, err error) {
	lines := lists.Map(p.lines, func(line []rune) string { return string(line) })
	in := yaml.NewDecoder(strings.NewReader(strings.Join(lines, "\n")))
	for {
		var doc yaml.Node
		switch err := in.Decode(&doc); {
		case errors.Is(err, io.EOF):
			return root, nil
		case root != nil && p.lenient && p.afterDocument(root, err):
			return root, nil
		case err != nil:
			return nil, err
		case len(doc.Content) == 0 || isEmpty(doc.Content[0]):
		case root != nil:
			return nil, p.doc.problem(doc.Line, 1, secondDocument)
		default:
			root = doc.Content[0]
		}
	}
}

// afterDocument reports whether a "---" or "..." line separates the document root from the text
// that caused err. The check is needed because wrong indentation also ends a document, and the text
// after wrong indentation must not be ignored.
func (p *parser) afterDocument(root *yaml.Node, err error) bool {
	var e *yaml.LoadError
	if !errors.As(err, &e) {
		return err == nil
	}
	for line := root.Line + 1; line <= e.Mark.Line; line++ {
		if text := string(p.rest(line, 1)); strings.HasPrefix(text, "---") || isDocumentEnd(text) {
			return true
		}
	}
	return false
}

const secondDocument = `a second document starts here: remove the "---" or "..." line so that the text after it is used`

func isEmpty(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.Style == 0 && n.Value == "" }

// rest returns the text of the given line, from column col to its end. Lines and columns count from
// 1.
func (p *parser) rest(line, col int) []rune {
	if line < 1 || line > len(p.lines) || col < 1 || col > len(p.lines[line-1]) {
		return nil
	}
	return p.lines[line-1][col-1:]
}

// replace replaces n characters with text, starting at the given line and column.
func (p *parser) replace(line, col, n int, text string) {
	p.lines[line-1] = slices.Replace(p.lines[line-1], col-1, col-1+n, []rune(text)...)
}

var surrogatePair = regexp.MustCompile(`^\\u([dD][89abAB][0-9a-fA-F]{2})\\u([dD][c-fC-F][0-9a-fA-F]{2})`)

// repair takes the results of p.load, and rewrites source text that the YAML library rejected or
// misread. It reports whether it changed the text, in which case the caller must call p.load again.
func (p *parser) repair(root *yaml.Node, err error) bool {
	var e *yaml.LoadError
	if !errors.As(err, &e) {
		return root != nil && p.spaceAfterColons(root)
	}
	line, col := e.Mark.Line, e.Mark.Column
	rest, whole := p.rest(line, col), string(p.rest(line, 1))
	pair := surrogatePair.FindStringSubmatch(string(p.rest(line, col-2)))
	switch {
	case strings.HasPrefix(whole, "%YAML 1."):
		p.replace(line, 1, 0, "# ")
	case pair != nil: // JSON writes characters above U+FFFF in this way
		p.replace(line, col-2, len(pair[0]), string(utf16.DecodeRune(hexRune(pair[1]), hexRune(pair[2]))))
	case len(rest) > 0 && (rest[0] == '-' || rest[0] == '%') && strings.Contains(e.Message, "cannot start any token"): // external text: the YAML library
		rest[0] = p.mask(rest[0])
	default:
		return strings.Contains(e.ContextMsg, "flow mapping") && p.spaceBeforeBracket(line, col) ||
			p.lenient && p.repairLeniently(e)
	}
	return true
}

var (
	keyAndValue   = regexp.MustCompile(`^[\w.-]+:[^/ ]`)
	keyAndBracket = regexp.MustCompile(`[{,]\s*[\w.-]+:(|"[^"]*|'[^']*)$`)
)

// spaceAfterColons rewrites {mode:hold}, which YAML reads as one key, to {mode: hold}.
func (p *parser) spaceAfterColons(n *yaml.Node) (changed bool) {
	for i, child := range slices.Backward(n.Content) { // backwards, so that columns stay valid
		changed = p.spaceAfterColons(child) || changed
		isKey := n.Kind == yaml.MappingNode && n.Style&yaml.FlowStyle != 0 && i%2 == 0
		if isKey && keyAndValue.MatchString(child.Value) && p.lacksColon(child, n.Content[i+1]) {
			p.replace(child.Line, child.Column+strings.Index(child.Value, ":")+1, 0, " ")
			changed = true
		}
	}
	return changed
}

// spaceBeforeBracket rewrites {run:[nav]} to {run: [nav]}, and likewise {bulk:"[::]:1"}.
func (p *parser) spaceBeforeBracket(line, col int) bool {
	rest := p.rest(line, col)
	if len(rest) == 0 || rest[0] != '[' && rest[0] != '{' {
		return false
	}
	m := keyAndBracket.FindStringSubmatch(string(p.lines[line-1][:col-1]))
	if m == nil {
		return false
	}
	p.replace(line, col-utf8.RuneCountInString(m[1]), 0, " ")
	return true
}

// lacksColon reports whether a plain key stands alone, as b does in {a: 1, b}.
func (p *parser) lacksColon(key, value *yaml.Node) bool {
	rest, length := p.rest(key.Line, key.Column), utf8.RuneCountInString(key.Value)
	if key.Style != 0 || !isEmpty(value) || len(rest) < length || string(rest[:length]) != key.Value {
		return false
	}
	next := slices.IndexFunc(rest[length:], func(r rune) bool { return !unicode.IsSpace(r) })
	return next < 0 || rest[length+next] != ':'
}

// explain converts an error of the library to a Problem.
func (p *parser) explain(err error) error {
	var e *yaml.LoadError
	if own, ok := errors.AsType[*Problem](err); ok {
		return own
	}
	if !errors.As(err, &e) {
		return p.doc.problem(1, 1, "%v", err)
	}
	at, message, hint := e.Mark, p.unmask(e.Message), ""
	has := func(s string) bool { return strings.Contains(e.ContextMsg+" "+e.Message, s) } // external text: the YAML library
	switch {
	case has("max depth"):
		message = tooDeep
	case has("<document start>") && slices.ContainsFunc(p.doc.lines, isDocumentEnd):
		message = secondDocument
	case has("<document start>"), has("expected key"), has("'-' indicator"):
		message, hint = "unexpected text", ": check the indentation and the quotes"
	case has("simple key"):
		at, message = e.ContextMark, `expected "key: value"`
	case has("quoted scalar") && has("unexpected"):
		at, message = e.ContextMark, "the closing quote is missing"
	case has("quoted scalar"):
		hint = ": put text with a backslash in single quotes"
	case has("expected ','") && at.Line != e.ContextMark.Line:
		at = e.ContextMark
	case has("mapping values"):
		hint = `: check the indentation, and put text that contains ": " in quotes`
	case has("expected ','"), has("any token"), has("node content"), has("anchor"), has("alias"), has("tag"):
		hint = ": if this is text, put it in quotes"
	}
	problem := p.doc.problem(at.Line, at.Column, "%s", message)
	if specific := human.Hint(problem.Source); specific != "" {
		hint = specific
	}
	problem.Message += hint
	return problem
}

func isDocumentEnd(line string) bool { return strings.HasPrefix(line, "...") }
