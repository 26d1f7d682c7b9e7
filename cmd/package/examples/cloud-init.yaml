#cloud-config
# At its first boot a robot installs Starling and joins. Put the package and an invite onto its card, as
# /boot/firmware/starling.deb and invite.json. It waits until the operator's node is on.
runcmd:
  - dpkg --install /boot/firmware/starling.deb
  - starling join /boot/firmware/invite.json --service --adopt none && rm /boot/firmware/invite.json
