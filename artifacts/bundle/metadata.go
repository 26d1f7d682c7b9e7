package bundle

import (
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/durable"
)

// SetMetadata replaces the metadata of the bundle at path. The metadata is opaque and may have at
// most MaxMetadataBytes. If metadata is empty, the bundle's existing metadata is removed. The file
// is rewritten atomically, and its data section is copied unchanged. Errors are those of Open, or
// wrap canonical.ErrTooLarge.
func SetMetadata(path string, metadata []byte) error {
	if len(metadata) > MaxMetadataBytes {
		return fmt.Errorf("bundle metadata: %w: %d bytes, the limit is %d", canonical.ErrTooLarge, len(metadata), MaxMetadataBytes)
	}
	b, err := Open(path)
	if err != nil {
		return err
	}
	defer b.Close()
	whole, ok := b.file.(wholeFile)
	if !ok {
		return fmt.Errorf("bundle metadata: %s is split into parts, which cannot be modified; join the parts first: cat FILE.star.* > FILE.star", path)
	}
	x := b.index
	x.Metadata = metadata
	err = replace(path, func(f *os.File) error {
		if _, err := whole.Seek(0, io.SeekStart); err != nil {
			return err
		}
		// A file-to-file copy happens in the kernel, and some file systems just share the blocks.
		n, err := io.Copy(f, io.LimitReader(whole.File, headerBytes+int64(b.header.data)))
		if err == nil && n != headerBytes+int64(b.header.data) {
			err = b.damaged("data", io.ErrUnexpectedEOF)
		}
		if err != nil {
			return err
		}
		return finish(f, b.header.data, &x)
	})
	if err != nil {
		return fmt.Errorf("bundle metadata: rewrite %s: %w", path, err)
	}
	return nil
}

// replace atomically replaces the file at path with the contents that the function fill writes.
// Errors from that function are returned unchanged. Other errors name the file.
func replace(path string, fill func(*os.File) error) error {
	if real, err := filepath.EvalSymlinks(path); err == nil {
		path = real // replace the link's target, not the link
	}
	return durable.Replace(path, 0o644, fill)
}
