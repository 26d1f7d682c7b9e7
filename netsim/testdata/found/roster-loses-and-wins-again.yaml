name: roster-loses-and-wins-again
about: >
  Two laptops merge at once, each with a new gossip key. One roster lost for a moment and then won, but all members
  had dropped its key by then (same-members-at-last).
seed: 61410
duration: 27m42s
until_stable: true
fleet:
  - {name: cart, count: 5}
  - {name: new1, late: true}
  - {name: new2, late: true}
operators:
  - {name: laptop}
  - {name: second}
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 8KiB}
story:
  - {at: 30s, by: laptop, timeout: 10s, leave: laptop}
  - {at: 38s, by: second, timeout: 10s, add_key: signer1}
  - {at: 58s, by: second, timeout: 10s, invite: {groups: new1}}
  - {at: 1m18s, by: second, timeout: 10s, leave: second}
  - {at: 1m28s, by: laptop, timeout: 10s, return: laptop}
  - {at: 1m48s, by: laptop, timeout: 10s, add_key: signer2}
  - {at: 2m8s, by: laptop, timeout: 10s, leave: laptop}
  - {at: 2m13s, by: second, timeout: 10s, return: second}
  - {at: 2m25s, by: laptop, timeout: 10s, return: laptop}
  - {at: 2m52s, by: laptop, timeout: 10s, invite: {groups: new2}}
  - {at: 3m12s, by: second, timeout: 10s, label: {pick: cart-3, set: {zone: second}}}
  - {at: 3m32s, by: laptop, timeout: 10s, revoke: cart-5}
  - {at: 3m52s, by: second, timeout: 10s, revoke: cart-4}
  - {at: 4m12s, by: laptop, timeout: 10s, add_key: signer3}
  - {at: 4m32s, by: second, timeout: 10s, voters: {pick: cart-1}}
  - {at: 6m42s, by: second, timeout: 10s, merge: second}
  - {at: 6m52s, by: laptop, timeout: 10s, merge: laptop}
  - {at: 7m2s, by: second, timeout: 10s, voters: {pick: second}}
  - {at: 7m22s, by: second, timeout: 10s, merge: second}
  - {at: 7m32s, by: laptop, timeout: 10s, merge: laptop}
  - {after: stable, timeout: 12m, merge: second}
  - by: second
    ship:
      version: "1.1"
      waves: [100%]
      replace: true
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
faults:
  - {at: 1m23s, for: 45s, pick: cart, switch_off: {}}
  - {at: 2m32s, for: 2m20s, partition: {groups: [second]}}
expect: {active: "1.1"}
