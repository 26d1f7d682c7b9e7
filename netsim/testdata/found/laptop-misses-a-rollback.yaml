name: laptop-misses-a-rollback
about: >
  A laptop chooses voters while it is cut off, which discards a rollback that it has never seen. The robot keeps refusing 1.1,
  but the laptop explained that it was updating (explain-is-true).
seed: 162
duration: 4m35s
fleet:
  - {name: cart}
operators:
  - {name: laptop}
  - {name: second}
  - {name: third}
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 8KiB}
  - {version: "1.2", size: 8KiB}
story:
  - at: 35s
    by: laptop
    timeout: 10s
    ship:
      version: "1.1"
      waves: [100%]
      soak: 1s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 1m35s, by: laptop, timeout: 10s, voters: {pick: laptop}}
  - {at: 1m45s, by: third, timeout: 10s, rollback: {reason: wrong}}
faults:
  - {at: 1m15s, for: 35s, partition: {groups: [laptop]}}
