package logs

import (
	"context"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/inspect/logruns"
	"github.com/starling-swarm/starling/node/internal/inspect/logtimes"
	"github.com/starling-swarm/starling/node/model"
)

// SourceFor returns the Source that q selects among a component's logs, of which there is at least one.
// A journal cannot be limited to one release.
func SourceFor(q *model.LogsRequest, component string, all []install.Log) Source {
	release := q.Release
	path := all[len(all)-1].File // a container's output moves there when the container is removed
	if release.IsZero() || q.Component != component || path == "" {
		return NewSource(all[0])
	}
	if all[0].Container != "" && logruns.IsLatest(path, release) {
		return NewSource(all[0])
	}
	return releaseFile{file(path), release}
}

// A releaseFile is the part of a log file that one release wrote during its latest run. It is the whole
// file if the runs are unknown.
type releaseFile struct {
	file
	release manifest.Digest
}

func (f releaseFile) read(ctx context.Context, p *page, cursor string, last int) (string, error) {
	h, err := f.open()
	if err != nil {
		return "", err
	}
	defer h.close()
	from, to, known := logruns.Find(string(f.file), h.current, h.current.size, f.release)
	if !known {
		return f.file.read(ctx, p, cursor, last)
	}
	part := filePair{old: logFile{modTime: h.old.modTime}, current: h.current, first: from}
	part.current.size = to
	return part.read(p, logtimes.Load(string(f.file), h.rotatedAt()), cursor, last)
}
