name: restored-at-the-same-address
about: >
  A restored laptop has the address of the revoked member that it replaces, and becomes the voter. Members that ignored that
  address in gossip received no new swarm state (newest-order-at-last).
seed: 780040
duration: 13m5s
until_stable: true
fleet:
  - {name: cart, count: 5}
operators:
  - {name: laptop}
  - {name: second}
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 8KiB}
story:
  - {at: 30s, by: second, timeout: 10s, backup: second}
  - {at: 35s, by: laptop, timeout: 10s, leave: laptop}
  - {at: 43s, by: second, timeout: 10s, voters: {pick: second}}
  - {at: 53s, by: second, timeout: 10s, voters: {}}
  - {at: 1m13s, by: second, timeout: 10s, leave: second}
  - {at: 1m23s, by: laptop, timeout: 10s, return: laptop}
  - {at: 1m43s, by: laptop, timeout: 10s, voters: {pick: laptop}}
  - {at: 1m53s, by: laptop, timeout: 10s, voters: {pick: laptop}}
  - {at: 2m13s, by: laptop, timeout: 10s, label: {pick: cart-1, set: {shelf: laptop}}}
  - {at: 2m33s, by: laptop, timeout: 10s, leave: laptop}
  - {at: 2m38s, by: second, timeout: 10s, return: second}
  - {at: 2m39s, by: laptop, timeout: 10s, return: laptop}
  - {at: 2m45s, by: second, timeout: 10s, restore: second}
  - {at: 4m5s, by: second, timeout: 10s, merge: second}
  - {at: 4m15s, by: laptop, timeout: 10s, merge: laptop}
  - {at: 4m25s, by: second, timeout: 10s, voters: {pick: second}}
  - {at: 4m45s, by: second, timeout: 10s, merge: second}
  - {at: 4m55s, by: laptop, timeout: 10s, merge: laptop}
  - at: 5m5s
    by: second
    ship:
      version: "1.1"
      waves: [100%]
      replace: true
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
faults:
  - {at: 1m18s, for: 1m15s, pick: cart, switch_off: {}}
expect: {active: "1.1"}
