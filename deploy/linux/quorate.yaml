# The keys are the flags of quorate serve: see man quorate. After a change:
#
#   quorate config check --config /etc/quorate/quorate.yaml && systemctl restart quorate

# List the members' peer addresses, identically on every member:
#join: [a:7302, b:7302, c:7302]
# For a cluster of one node, which other nodes can join later, start it the first time like this:
#
#   echo QUORATE_ALONE=true > /run/quorate-first-start.env && systemctl enable --now quorate
#
# Delete that file when the node is ready. Do not set alone here: after the loss of its data, the node
# could form a second cluster.

http: ":7300"
resp: ":7301"
peer: ":7302"
# The address at which the other nodes reach this node, if that is not its host name:
#advertise: 10.0.0.1:7302

# quorate.service also refers to these two paths. To change them, see systemctl cat quorate.
data-dir: /var/lib/quorate
secret-file: /etc/quorate/cluster.secret

log-format: text
