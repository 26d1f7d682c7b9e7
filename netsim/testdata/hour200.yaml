name: hour200
about: Two hundred robots in a hall get three releases in small batches, so that some of them move for most of an hour, to be recorded.
seed: 200
duration: 1h
to_the_end: true
world: {profile: mesh}
fleet: [{name: bot, count: 200, place: {grid: {from: [0, 0], to: [190, 90], columns: 20}}}]
metrics: [{name: path_error_m, usual: 0.12, every: 1m}]
releases:
  - {version: "1.0", size: 16KiB, installed: true}
  - {version: "1.1", size: 128KiB}
  - {version: "1.2", size: 128KiB, shared: 50%}
  - {version: "1.3", size: 128KiB, shared: 50%}
story:
  - {after: joined, ship: {version: "1.1", batch: 8, waves: [25%, 50%, 100%], watch: 30s, min_healthy: 20s}}
  - {after: done 1.1, ship: {version: "1.2", batch: 8, waves: [25%, 50%, 100%], watch: 30s, min_healthy: 20s}}
  - {after: done 1.2, ship: {version: "1.3", batch: 8, waves: [25%, 50%, 100%], watch: 30s, min_healthy: 20s}}
faults:
  - {at: 20m, pick: bot-77, power_cut: {restart: 5m}}
expect: {active: "1.3"}
