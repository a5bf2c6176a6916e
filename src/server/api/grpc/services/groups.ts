import type { GroupServiceService } from '../../../../../proto/gen/gearmesh/v1/group.js';
import { checkGroupName, createGroup, listGroups, toGroup } from '../../common/calls/groups.js';
import { readOptions } from '../../common/checks/read-options.js';
import { Checker } from '../../common/checks/validate.js';
import { toRevision } from '../../common/convert/revision.js';
import type { Handlers } from '../transport/add-service.js';

export const groupHandlers: Handlers<typeof GroupServiceService> = {
  createGroup: ({ api }, request, { signal }) => createGroup(api, new Checker(), request, { signal }),
  closeGroup: async ({ api }, request, { signal }) =>
    toGroup((await api.change('closeGroup', checkGroupName(request), { signal })).group),
  cancelGroup: async ({ api }, request, { signal }) =>
    toGroup(
      (
        await api.change(
          request.cleanUp === false ? 'cancelGroup' : 'windDownGroup',
          checkGroupName(request),
          { signal },
        )
      ).group,
    ),
  windDownGroup: async ({ api }, request, { signal }) =>
    toGroup((await api.change('windDownGroup', checkGroupName(request), { signal })).group),
  deleteGroup: async ({ api }, request, { signal }) => ({
    revision: toRevision((await api.change('deleteGroup', checkGroupName(request), { signal })).revision),
  }),
  async getGroup({ api }, request, call) {
    const checker = new Checker();
    const read = readOptions(checker, request, call);
    const { namespace, id } = checkGroupName(request, checker);
    return toGroup(await api.getGroup(namespace, id, read));
  },
  listGroups,
};
