name: label-without-quorum
about: >-
  An operator changes a label in a large swarm that has lost its quorum. Robots of a large swarm do
  not pull from the laptop, and no order named the new roster, so it never left the laptop.
seed: 1
duration: 6m
until_stable: true
world: {voters: {count: 3}}
fleet:
  - {name: cart, count: 64, model: mk1}
operators:
  - {name: laptop}
releases:
  - {version: "1.0", size: 8KiB, installed: true}
story:
  - {at: 50s, label: {pick: cart-54, set: {zone: north}}}
faults:
  - {at: 30s, pick: majority of voters, power_cut: {}}
