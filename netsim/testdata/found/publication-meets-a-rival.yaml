name: publication-meets-a-rival
about: >
  The leader appends a laptop's trust metadata, while the voters hold a rival with the same version from another history.
  They refused to sign, so the swarm could neither decide nor start the generation that merges both (members-agree).
seed: 760242
duration: 13m52s
until_stable: true
fleet:
  - {name: cart, count: 5}
operators:
  - {name: laptop}
  - {name: second}
  - {name: third}
  - {name: ci, ci: true}
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 8KiB}
  - {version: "1.2", size: 8KiB}
  - {version: "1.3", size: 8KiB}
  - {version: "1.4", size: 8KiB}
story:
  - at: 30s
    by: second
    timeout: 10s
    ship:
      version: "1.1"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 1m30s, by: laptop, timeout: 10s, voters: {pick: laptop}}
  - {at: 1m40s, by: third, timeout: 10s, voters: {pick: third}}
  - {at: 1m50s, by: second, timeout: 10s, label: {pick: cart-3, set: {zone: second}}}
  - {at: 2m10s, by: laptop, timeout: 10s, voters: {}}
  - at: 2m30s
    by: third
    timeout: 10s
    ship:
      version: "1.2"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - at: 2m58s
    by: laptop
    timeout: 10s
    ship:
      version: "1.3"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 5m22s, by: laptop, timeout: 10s, merge: laptop}
  - {at: 5m32s, by: third, timeout: 10s, merge: third}
  - {at: 5m42s, by: second, timeout: 10s, merge: second}
  - at: 5m52s
    by: laptop
    ship:
      version: "1.4"
      waves: [100%]
      replace: true
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
faults:
  - {at: 1m10s, for: 2m28s, partition: {groups: [laptop]}}
expect: {active: "1.4"}
