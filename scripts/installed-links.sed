# SPDX-License-Identifier: Apache-2.0
#
# Adapts a guide's links to an installation, for sed -E. The changelog lies beside the guides there. A link to a file
# that is not installed becomes its path in the sources.
s,\]\(docs/,](,g
s,\]\(\.\./CHANGELOG,](CHANGELOG,g
s,\[([^]]*)\]\(((measured|dev)/[^)#]*)[^)]*\),\1 (`docs/\2` in the sources),g
s,\[([^]]*)\]\((\.\./)+(CONTRIBUTING\.md|[a-z]+/[^)#]*)[^)]*\),\1 (`\3` in the sources),g
s,[A-Za-z/]+\.md \((`[^`]*` in the sources)\),\1,g
