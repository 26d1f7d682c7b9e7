name: rollback-target-is-lost
about: >
  The swarm rolls back to a release whose image no member has any more. A robot kept waiting for that
  download, and deferred the next release (expect.active).
seed: 51242
duration: 10m
until_stable: true
fleet:
  - {name: cart, count: 4}
operators:
  - {name: laptop}
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 8KiB}
  - {version: "1.2", size: 8KiB}
  - {version: "1.3", size: 8KiB}
story:
  - {at: 30s, backup: laptop}
  - {at: 35s, ship: {version: "1.1", brief: true, soak: 2s, min_healthy: 2s, waves: [100%], batch: 100%}}
  - {after: done 1.1, ship: {version: "1.2", brief: true, soak: 2s, min_healthy: 2s, waves: [100%], batch: 100%}}
  - {after: done 1.2, restore: laptop}
  - {at: 2m30s, rollback: {to: "1.0", reason: wrong}}
  - {at: 4m, ship: {version: "1.3", brief: true, soak: 2s, min_healthy: 2s, waves: [100%], batch: 100%, install_deadline: 30s}}
expect: {active: "1.3"}
