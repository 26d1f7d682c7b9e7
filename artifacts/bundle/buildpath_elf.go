package bundle

import (
	"bytes"
	"debug/elf"
	"errors"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// searchBlockBytes is how much of a section is searched at once.
const searchBlockBytes = 1 << 20

// constantSections hold a program's string constants. Debug information, Go's table of source files and
// the loader's search path are in other sections.
var constantSections = []string{".rodata", ".data", ".sdata"}

// sourcePath matches the rest of a source file's path, which compilers embed for assertions and log messages.
// Rust and Go do not terminate their strings, so any text may follow their file names.
var sourcePath = regexp.MustCompile(`^/[^\x00]*?\.(rs|go|(?i:c|cc|cpp|cxx|c\+\+|h|hh|hpp|hxx|inl|inc|ipp|tcc|tpp|cu|cuh|s|f|f90|pyx|pxd|pxi|y|yy|l|ll|zig|adb|ads)($|[^\w./-]))`)

// buildPathInProgram returns the first of dirs that a string constant of an ELF file refers to, or "".
func (f *Found) buildPathInProgram(e *manifest.Entry, dirs []string) (string, error) {
	in, err := f.from.open(e)
	if err != nil {
		return "", err
	}
	defer in.Close() //nolint:errcheck // open for reading only
	program, err := elf.NewFile(in)
	if err != nil || program.Type == elf.ET_REL {
		return "", nil // no robot loads a damaged file or an object file
	}
	for _, s := range program.Sections {
		if s.Type != elf.SHT_PROGBITS || s.ReaderAt == nil || !slices.Contains(constantSections, s.Name) {
			continue
		}
		if dir, err := f.buildPathInSection(s, int64(min(s.Size, e.Bytes)), dirs); dir != "" || err != nil {
			return dir, err
		}
	}
	return "", nil
}

func (f *Found) buildPathInSection(section io.ReaderAt, size int64, dirs []string) (string, error) {
	const overlap = 4 << 10 // PATH_MAX
	buf := make([]byte, min(size, searchBlockBytes+overlap))
	for at := int64(0); at < size; at += searchBlockBytes {
		n, err := section.ReadAt(buf, at)
		if err != nil && !errors.Is(err, io.EOF) {
			return "", err
		}
		for _, dir := range dirs {
			for from := int(min(at, 1)); from < n; from++ { // the previous block has covered the first byte
				i := bytes.Index(buf[from:n], []byte(dir))
				if from += i; i < 0 || from > searchBlockBytes {
					break
				}
				rest, _, _ := bytes.Cut(buf[from+len(dir):min(n, from+len(dir)+manifest.MaxPathBytes)], []byte{0})
				startsString := from == 0 || !isText(buf[from-1])
				if f.isRuntimePath(string(rest), startsString) {
					return dir, nil
				}
			}
		}
	}
	return "", nil
}

func isText(b byte) bool { return b >= ' ' && b <= '~' || b == '\t' || b == '\n' }

// isRuntimePath reports whether a program probably opens the path that consists of the build directory and
// the start of rest. Within a longer text, such as a record of compiler flags, it must name a shipped file.
func (f *Found) isRuntimePath(rest string, startsString bool) bool {
	word, _, _ := strings.Cut(rest, " ")
	switch {
	case rest != "" && rest[0] != '/', sourcePath.MatchString(word):
		return false
	case startsString:
		return !sourcePath.MatchString(rest) // the name of a directory may contain a space
	}
	for end := 2; end <= len(rest); end++ {
		if e := f.File(rest[1:end]); e != nil && e.Kind == manifest.File {
			return true
		}
	}
	return false
}
