name: merger-lacks-a-gossip-key
about: >
  A laptop merges a revocation, and never receives the gossip key of the other side. That side kept using its key, so
  the leader considered healthy robots dead (same-cohort).
seed: 81270
duration: 23m47s
until_stable: true
fleet:
  - {name: cart, count: 5}
operators:
  - {name: laptop}
  - {name: second}
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 8KiB}
  - {version: "1.2", size: 8KiB}
story:
  - {at: 30s, by: second, timeout: 10s, leave: second}
  - {at: 38s, by: laptop, timeout: 10s, voters: {pick: laptop}}
  - {at: 48s, by: laptop, timeout: 10s, revoke: cart-4}
  - {at: 1m8s, by: laptop, timeout: 10s, leave: laptop}
  - {at: 1m18s, by: second, timeout: 10s, return: second}
  - {at: 1m38s, by: second, timeout: 10s, voters: {pick: second}}
  - at: 1m48s
    by: second
    timeout: 10s
    ship:
      version: "1.1"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 2m19s, by: second, timeout: 10s, leave: second}
  - {at: 2m24s, by: laptop, timeout: 10s, return: laptop}
  - {at: 2m25s, by: second, timeout: 10s, return: second}
  - {at: 3m27s, by: laptop, timeout: 10s, repair: laptop}
  - {at: 3m37s, by: second, timeout: 10s, repair: second}
  - {after: stable, timeout: 12m, merge: laptop}
  - by: laptop
    ship:
      version: "1.2"
      waves: [100%]
      replace: true
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
faults:
  - {at: 1m13s, for: 1m6s, pick: cart, switch_off: {}}
expect: {active: "1.2"}
