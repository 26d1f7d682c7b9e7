name: genesis-held-for-a-millisecond
about: >
  A laptop adopts the winning genesis of a removed operator, learns of the removal, and follows the owner's earlier genesis.
  The checker missed the first step, and reported the second as a regression (never-backwards).
seed: 1088
duration: 4m59s
fleet:
  - {name: cart, count: 5}
  - {name: new1, late: true}
operators:
  - {name: laptop}
  - {name: second}
  - {name: third}
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 8KiB}
  - {version: "1.2", size: 8KiB}
  - {version: "1.3", size: 8KiB}
story:
  - {at: 50s, by: second, timeout: 10s, voters: {pick: second}}
  - {at: 1m, by: third, timeout: 10s, remove_operator: laptop}
  - {at: 1m20s, by: second, timeout: 10s, invite: {groups: new1}}
  - {at: 1m40s, by: laptop, timeout: 10s, voters: {pick: cart-3}}
  - at: 2m
    by: second
    timeout: 10s
    ship:
      version: "1.1"
      canary: 0%
      canary_min: 0
      max_failures: 0
      waves: [100%]
      only: cart-3
      soak: 0s
      batch: 100%
      min_healthy: 3s
      install_deadline: 30s
      prefetch: all
      on_wave_fail: revert
  - at: 2m20s
    by: second
    timeout: 10s
    ship:
      version: "1.2"
      tries: 22
      canary: 0%
      canary_min: 0
      max_failures: 0
      waves: [100%]
      only: cart-1
      soak: 0s
      batch: 100%
      min_healthy: 3s
      install_deadline: 30s
      prefetch: all
      on_wave_fail: revert
faults:
  - {at: 30s, for: 4m2s, partition: {groups: [second]}}
