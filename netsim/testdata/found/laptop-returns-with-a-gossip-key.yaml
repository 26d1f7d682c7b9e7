name: laptop-returns-with-a-gossip-key
about: >
  A laptop revokes a robot while the swarm is off, and returns with a gossip key that no robot has. The robots took
  minutes to pull from it (revocation-lasts).
seed: 61264
duration: 27m19s
until_stable: true
fleet:
  - {name: cart, count: 5}
operators:
  - {name: laptop}
  - {name: second}
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 8KiB, behaviour: crash-after 1s}
  - {version: "1.2", size: 8KiB}
story:
  - {at: 30s, by: laptop, timeout: 10s, leave: laptop}
  - {at: 38s, by: second, timeout: 10s, halt: check}
  - {at: 58s, by: second, timeout: 10s, label: {pick: cart-3, set: {shelf: second}}}
  - {at: 1m18s, by: second, timeout: 10s, leave: second}
  - {at: 1m28s, by: laptop, timeout: 10s, return: laptop}
  - {at: 1m48s, by: laptop, timeout: 10s, voters: {pick: laptop}}
  - at: 1m58s
    by: laptop
    timeout: 10s
    ship:
      version: "1.1"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 3m12s, by: laptop, timeout: 10s, leave: laptop}
  - {at: 3m17s, by: second, timeout: 10s, return: second}
  - {at: 3m18s, by: laptop, timeout: 10s, return: laptop}
  - {at: 3m35s, by: laptop, timeout: 10s, leave: laptop}
  - {at: 3m43s, by: second, timeout: 10s, halt: check}
  - {at: 4m3s, by: second, timeout: 10s, halt: check}
  - {at: 4m23s, by: second, timeout: 10s, leave: second}
  - {at: 4m33s, by: laptop, timeout: 10s, return: laptop}
  - {at: 4m53s, by: laptop, timeout: 10s, revoke: cart-4}
  - {at: 5m13s, by: laptop, timeout: 10s, leave: laptop}
  - {at: 5m18s, by: second, timeout: 10s, return: second}
  - {at: 5m32s, by: laptop, timeout: 10s, return: laptop}
  - {at: 6m39s, by: second, timeout: 10s, merge: second}
  - {at: 6m49s, by: laptop, timeout: 10s, merge: laptop}
  - {at: 6m59s, by: second, timeout: 10s, clear: checked}
  - {after: stable, timeout: 12m, merge: second}
  - by: second
    ship:
      version: "1.2"
      waves: [100%]
      replace: true
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
faults:
  - {at: 1m23s, for: 1m9s, pick: cart, switch_off: {}}
  - {at: 4m28s, for: 45s, pick: cart, switch_off: {}}
expect: {active: "1.2"}
