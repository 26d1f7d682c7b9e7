name: voter-misses-the-tie
about: Two laptops start the same generation. The winning genesis has the lower index, so gossip did not announce it to its voter (one-leader-at-last).
seed: 401
duration: 13m21s
until_stable: true
fleet:
  - {name: cart, count: 5}
  - {name: new1, late: true}
operators:
  - {name: laptop}
  - {name: second}
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 8KiB}
  - {version: "1.2", size: 8KiB}
story:
  - at: 30s
    by: laptop
    timeout: 10s
    ship:
      version: "1.1"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 1m10s, by: second, timeout: 10s, leave: second}
  - {at: 1m18s, by: laptop, timeout: 10s, voters: {pick: laptop}}
  - {at: 1m28s, by: laptop, timeout: 10s, label: {pick: cart-1, set: {shelf: laptop}}}
  - {at: 1m48s, by: laptop, timeout: 10s, leave: laptop}
  - {at: 1m58s, by: second, timeout: 10s, return: second}
  - {at: 2m18s, by: second, timeout: 10s, voters: {pick: cart-3}}
  - {at: 2m38s, by: second, timeout: 10s, invite: {groups: new1}}
  - {at: 3m38s, by: second, timeout: 10s, leave: second}
  - {at: 3m43s, by: laptop, timeout: 10s, return: laptop}
  - {at: 3m45s, by: second, timeout: 10s, return: second}
  - {at: 5m1s, by: laptop, timeout: 10s, merge: laptop}
  - {at: 5m11s, by: second, timeout: 10s, merge: second}
  - at: 5m21s
    by: laptop
    ship:
      version: "1.2"
      waves: [100%]
      replace: true
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
faults:
  - {at: 1m53s, for: 1m5s, pick: cart, switch_off: {}}
expect: {active: "1.2"}
