package console

// russianQuota holds the texts about quotas.
var russianQuota = map[string]string{
	"Tag":                             "Тег",
	"Quota":                           "Квота",
	"Quotas":                          "Квоты",
	"Add a quota":                     "Добавить квоту",
	"Remove a quota":                  "Удалить квоту",
	"Disk space":                      "Место на дисках",
	"Highest priority":                "Наивысший приоритет",
	"No VM is changed.":               "Машины не изменяются.",
	"Save the quota of the tag %s?":   "Сохранить квоту тега %s?",
	"Remove the quota of the tag %s?": "Удалить квоту тега %s?",
	"the tag %q has no quota":         "у тега %q нет квоты",

	"the tag %q has a quota already: change that": "у тега %q уже есть квота: измените её",
	"%q would allow no VM: type a larger limit, or leave it empty": "при %q не поместится ни одна машина: " +
		"увеличьте предел или оставьте поле пустым",
	"A quota limits what the users of a tag can give their VMs.": "Квота ограничивает ресурсы, " +
		"которые пользователи тега могут выделить своим машинам.",
	"Disks count once more for each checkpoint. Empty: no limit.": "Каждая контрольная точка учитывает диски ещё раз. " +
		"Пусто: без ограничения.",

	"The limits are for all VMs with the tag together. Administrators of the cluster can exceed them.": "Пределы общие для всех машин " +
		"с этим тегом. Администраторы кластера могут их превысить.",
}
