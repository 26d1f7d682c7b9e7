name: metered-revocation
about: A revocation crosses metered links in both directions while the only voter is off.
seed: 103250
duration: 15m
until_stable: true
world: {profile: lan, voters: {count: 1}}
fleet:
  - {name: cart, count: 3, radio: lan}
  - {name: rover, count: 1, radio: lte, nat: true, metered: true}
operators:
  - {name: laptop, radio: lan, metered: true}
releases:
  - {version: "1.0", size: 8KiB, installed: true}
story:
  - {at: 5m, revoke: cart-3}
faults:
  - {at: 45s, pick: leader, switch_off: {silent: true}}
